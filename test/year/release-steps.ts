/** The steps in which a team replaces, adds or removes servers. */
import { nextPoolOf } from './app-file.ts';
import { pass } from './clock.ts';
import type { Result } from './company.ts';
import { applySpec, DWELL_MS, RECOVERY_MS, undo } from './file-steps.ts';
import { DNS_TTL_SECONDS, UPDATE_SCRIPT } from './services.ts';
import { Broken, type Site, succeeded } from './site.ts';

/** A rollout that has harmed this many requests before its last step has had the evidence to stop. */
const HARMED_MIN_COUNT = 4;
/** Fewer than these may be chance, or come from one client, so the result may call the release unproven instead. */
const DOUBTED_MAX_COUNT = 10;
/** A name may keep an address that it has dropped for this long: `removeAfterMs` for subsets, and the lookups around it. */
const DISCOVERY_MS = 30_000 + 3_000 * DNS_TTL_SECONDS;
const DRAIN_MS = 15_000;

const nextRelease = (site: Site): string => `r${site.intents.length + 1}`;

const deployArguments = ({ name }: Site, options: readonly string[] = []): string[] => [
  name,
  ...['--drain-timeout', '5s', '--timeout', '45s'],
  ...options,
  '--',
  ...UPDATE_SCRIPT,
];

async function expectRefusal(site: Site): Promise<void> {
  const releases = (): string => site.servers.map(({ release }) => release).join();
  const before = releases();
  const { code, text, wasDisturbed } = await site.run('deploy', ...deployArguments(site));
  const isRefused = code !== 0 && (wasDisturbed || text.includes('a pool outside the apps of this token'));
  if (!isRefused || releases() !== before)
    throw new Broken('isolated', `deploy exits with ${code}, and has not refused servers that another team uses`);
}

/** Returns the result, and how many requests the release had harmed when the last server got it. */
async function runDeploy(site: Site, release: string, flaw: string): Promise<Result & { harmedCount: number }> {
  const { application, servers, company } = site;
  site.note(`release ${release} ${flaw === 'sound' ? 'is sound' : `has the flaw "${flaw}"`}`);
  site.allow({ release, movesSessions: true, ...(flaw !== 'sound' && { isSound: false }) });
  // Another app on the same servers gets the release too, whereas a shift leaves it where it is.
  site.guest?.allow({ release });
  application.harmedCount = 0;
  let harmedCount = 0;
  for (const server of servers) {
    company.services.updates.set(server.host, async () => {
      harmedCount = application.harmedCount;
      site.note(`${server.address} restarts with ${release}`);
      await server.restart(release, flaw);
    });
  }
  // A team cannot drain its servers for another team's app, so the admin has to deploy for it.
  const needsAdmin = site.token !== null && site.guest?.intent.isDeleted === false;
  if (needsAdmin) await expectRefusal(site);
  const run = (...options: string[]) =>
    needsAdmin
      ? company.run({ token: null, log: site.log }, 'deploy', ...deployArguments(site, options))
      : site.run('deploy', ...deployArguments(site, options));
  let result = await (flaw === 'sound' ? company.insist(run) : run());
  // The fix of a rejected release needs real requests, which a quiet site may lack. The team then follows the advice.
  const [, signal] = /too few have arrived.*--accept (\w+)/.exec(result.text) ?? [];
  if (flaw === 'sound' && signal !== undefined) result = await company.insist(() => run('--accept', signal));
  return { ...result, harmedCount };
}

export async function deploy(site: Site): Promise<void> {
  const wasSound = site.intent.isSound;
  succeeded('deploy', await runDeploy(site, nextRelease(site), 'sound'));
  await site.confirm('truthful', wasSound ? 0 : RECOVERY_MS);
}

/** Returns whether the command has reported a success. */
export async function deployBroken(site: Site, [flaw = '']: readonly string[]): Promise<boolean> {
  const { code, text, harmedCount } = await runDeploy(site, nextRelease(site), flaw);
  const isDoubted = /^unproven: .* \d+ of \d+ requests/m.test(text);
  if (code === 0 && harmedCount >= (isDoubted ? DOUBTED_MAX_COUNT : HARMED_MIN_COUNT))
    throw new Broken(
      'truthful',
      `deploy exits with 0, although the release had harmed ${harmedCount} requests before the last old server went`,
    );
  await deploy(site);
  return code === 0;
}

/** Shifts the app to new servers, and returns to the previous ones. */
export async function shift(site: Site, [flaw = '', way = '']: readonly string[]): Promise<void> {
  const { application, intent } = site;
  const release = nextRelease(site);
  if (site.nextServers.length === 0) site.nextServers = [site.newServer(), site.newServer()];
  site.note(`the next pool has release ${release}, which ${flaw === 'sound' ? 'is sound' : `has the flaw "${flaw}"`}`);
  await Promise.all(site.nextServers.map((server) => server.restart(release, flaw)));
  // The check of a broken pool may fail, and `apply` then says so.
  await site.company.insist(() => site.run('apply', ...site.file()));
  site.allow({ release, movesSessions: true, isSound: flaw === 'sound' });
  application.harmedCount = 0;
  const { code } = await site.run(
    'shift',
    site.name,
    '--to',
    nextPoolOf(site.name),
    '--steps',
    '50,100',
    '--guard',
    '10s',
  );
  const { harmedCount } = application;
  if (code === 0 && harmedCount >= 4 * HARMED_MIN_COUNT)
    throw new Broken('truthful', `shift exits with 0, although the release has harmed ${harmedCount} requests`);
  if (code === 0 && flaw === 'sound') await site.confirm('truthful');
  await pass(DWELL_MS);
  site.allow({ release: intent.release, movesSessions: true, isCutover: true });
  // A shift that has stopped for lack of evidence has no previous version to return to.
  await undo(site, intent.spec, code === 0 ? way : 'revert', flaw === 'sound' ? 0 : RECOVERY_MS);
  for (const server of site.nextServers) server.flaw = 'sound';
}

/** Takes one server out of service, and puts it back. A mere drain must keep its sessions. */
export async function drain(site: Site, [way]: readonly string[]): Promise<void> {
  const server = site.servers[0]!;
  const backend = `${site.name}/${server.id}`;
  if (way === 'sessions') {
    await site.must('drain', backend);
    await site.pass(DRAIN_MS);
    await site.must('undrain', backend, '--wait');
    return;
  }
  site.allow({ movesSessions: true });
  if (way === 'weight') await site.must('weight', backend, '0');
  await site.must('maintenance', backend, '--wait');
  site.note(`${server.address} restarts`);
  await server.restart();
  if (way === 'weight') await site.must('weight', backend, '100');
  await site.must('undrain', backend, '--wait');
  await site.confirm('truthful');
}

/** Adds a server, or replaces the oldest one. */
export async function scale(site: Site, [how]: readonly string[]): Promise<void> {
  const removed = how === 'replace' ? site.servers.shift() : undefined;
  const added = await Object.assign(site.newServer(), { release: site.intent.release }).start();
  site.servers.push(added);
  const spec = { ...site.spec, backends: site.servers.map(({ address }) => address) };
  site.note(`the servers are now ${spec.backends.join(', ')}`);
  site.allow({ movesSessions: removed !== undefined });
  if (spec.discovery === 'none') await applySpec(site, spec);
  else site.allow({ spec });
  const isUsed = await site.isUsed(added, RECOVERY_MS);
  if (!isUsed) throw new Broken('served', `the new server ${added.address} gets no visitors`);
  if (removed === undefined) return site.settle();
  await site.until(spec.discovery === 'none' ? DWELL_MS : DISCOVERY_MS, () => false);
  // The address may now go to anybody, so a request that still arrives there is a violation.
  removed.release = 'of a removed server';
  await site.confirm('served');
}
