/** The steps in which something happens to the servers or the visitors of an app, and the pager has to tell the truth. */
import type { ApiResponse } from '@flotilla/shared';
import { pass } from './clock.ts';
import { DWELL_MS, RECOVERY_MS } from './file-steps.ts';
import type { Problem } from './services.ts';
import { Broken, type Site } from './site.ts';
import type { Crowd } from './story.ts';
import type { Visitors } from './visitors.ts';

/** The manual promises a minute. */
const ANNOUNCED_WITHIN_MS = 100_000;
/** How long the step waits for a critical message that no rule demands. */
const ESCALATION_MS = 45_000;
/** A problem ends some time after the recovery, and its notification can take another 40 s. */
const ABANDONED_MS = 80_000;
/** A fault may still be announced this long after its repair. */
const LATE_MESSAGE_MS = 90_000;
/** An address that DNS omits leaves the pool if it has just refused a connection. Its sessions move within this time. */
const STOPPED_MS = 30_000;
const [CART_OUTAGE_MS, NIGHT_MS, LAST_CERTIFICATE_MS, DEAD_SERVER_MS] = [20_000, 60_000, 8_000, 12_000];
const [SURGE_MS, SURGE_VISIT_EVERY_MS] = [60_000, 36];
/** If this share of the requests fails, a warning is not enough. */
const TOTAL_RATIO = 0.95;

const isCritical = ({ severity }: Problem): boolean => severity === 'critical';
const hasCritical = (site: Site): boolean => site.problems.values().some(isCritical);
const keyOf = ({ code, subject }: Problem): string => `${code} ${subject}`;

/** Takes the part of a message that concerns the app. Nothing is critical unless the app has had a fault, or only a failing bot. */
export function notify(site: Site, problems: readonly Problem[], ended: readonly Problem[]): void {
  for (const problem of ended) {
    site.note(`the pager says ENDED ${keyOf(problem)}`);
    site.problems.delete(keyOf(problem));
  }
  for (const problem of problems) {
    site.note(`the pager says ${problem.severity} ${keyOf(problem)}: ${problem.summary}`);
    const isNew = site.problems.get(keyOf(problem))?.severity !== 'critical';
    site.problems.set(keyOf(problem), problem);
    const hasFault =
      !site.intent.isSound || site.crowd === 'bot' || performance.now() - site.unsoundMs < LATE_MESSAGE_MS;
    if (isNew && isCritical(problem) && !hasFault)
      site.report(
        new Broken('truthful', `${problem.code} is critical, although visitors are served: ${problem.summary}`),
      );
  }
}

/** Returns a function that gives the share of requests that have failed since this call. */
function watchFailures(site: Site): () => number {
  const { all, failed } = site.tally;
  return () => (site.tally.failed - failed) / Math.max(1, site.tally.all - all);
}

async function breakServers(site: Site, kind: string): Promise<void> {
  if (kind === 'certificate') {
    site.allow({ serial: await site.issue(LAST_CERTIFICATE_MS) });
    // On a busy machine, it may have expired before it is stored, which needs a decision.
    await site.store(site.certificateUpload(), '--change-apps', site.name);
    return pass(LAST_CERTIFICATE_MS);
  }
  site.note(`all servers fail: ${kind}`);
  for (const server of site.servers) {
    if (kind === 'dead') server.kill();
    else server.flaw = kind;
  }
}

async function repairServers(site: Site, kind: string): Promise<void> {
  if (kind === 'certificate') {
    site.allow({ serial: await site.issue() });
    await site.store(site.certificateUpload());
  }
  site.note('the fault is repaired');
  for (const server of site.servers) await Object.assign(server, { flaw: 'sound' }).start();
}

async function areServersUp({ company, name }: Site): Promise<boolean> {
  const { items } = (await company.cluster.request('GET', `/v1/health?pool=${name}`)) as ApiResponse<'GET /v1/health'>;
  return items.every(({ verdict, observers }) => verdict === 'up' && observers.every(({ ok }) => ok));
}

/** No critical problem may end before the repair, regardless of the remaining visitors and their responses. */
async function abandon(site: Site, crowd: Crowd, earlier: ReadonlySet<string>, startMs: number): Promise<void> {
  await site.pass(startMs + ESCALATION_MS - performance.now(), () => hasCritical(site));
  const failing = site.problems.values().filter(isCritical).map(keyOf).toArray();
  if (failing.length === 0 || failing.some((key) => earlier.has(key))) return;
  site.note(`the visitors leave, except for: ${crowd}`);
  site.crowd = crowd;
  const ended = (): string | undefined => failing.find((key) => !site.problems.has(key));
  await site.pass(ABANDONED_MS, () => ended() !== undefined);
  if (ended() !== undefined) throw new Broken('truthful', `${ended()} has ENDED, although nothing was repaired`);
}

/** Returns whether the outage has gone unannounced. */
export async function outage(
  site: Site,
  [drawn = '', staying, first]: readonly string[],
  visitors: Visitors,
): Promise<boolean> {
  const startMs = performance.now();
  const kind = drawn === 'certificate' && site.spec.certificate !== 'uploaded' ? 'errors' : drawn;
  // The other crowds would hardly meet a broken cart.
  await visitors.welcome(kind === 'cart' && first !== 'everybody' ? 'buyers' : (first as Crowd));
  // An earlier fault's problems may still be ended.
  const earlier = new Set(site.problems.keys());
  site.allow({ isSound: false });
  await breakServers(site, kind);
  site.application.harmedCount = 0;
  const [failedRatio, earlierCount] = [watchFailures(site), site.tally.all];
  const isAnnounced = (): boolean => (failedRatio() >= TOTAL_RATIO ? hasCritical(site) : site.problems.size > 0);
  // The manual lists one broken page among the things that the cluster may not notice.
  const wasAnnounced = await (kind === 'cart'
    ? site.pass(CART_OUTAGE_MS, isAnnounced)
    : site.until(ANNOUNCED_WITHIN_MS, isAnnounced));
  const hasVisitors = failedRatio() > 0 || site.application.harmedCount > 0;
  if (!wasAnnounced && kind !== 'cart' && hasVisitors) {
    const listed = [...site.problems.keys()].join(', ') || 'nothing';
    throw new Broken(
      'truthful',
      `the outage is not announced: ${Math.round(100 * failedRatio())} % of ${site.tally.all - earlierCount} requests fail, and the pager lists ${listed}`,
    );
  }
  if (staying !== 'everybody') await abandon(site, staying as Crowd, earlier, startMs);
  await repairServers(site, kind);
  site.crowd = 'everybody';
  await pass(DWELL_MS);
  // While all servers are down, all are tried. The first that is up then takes over the sessions of the others.
  await site.until(RECOVERY_MS, () => areServersUp(site).catch(() => false));
  await site.confirm('served', RECOVERY_MS);
  if (kind === 'dead' && site.spec.discovery === 'some' && site.spec.check === 'none') {
    site.allow({ movesSessions: true });
    await site.pass(STOPPED_MS);
    site.settle();
  }
  return !wasAnnounced && kind !== 'cart';
}

/** Only the requests that are open at the server may fail. */
export async function loseServer(site: Site): Promise<void> {
  const server = site.servers.at(-1)!;
  site.allow({ isSound: false });
  site.note(`${server.address} dies`);
  server.kill();
  await pass(DWELL_MS);
  site.settle({ movesSessions: true });
  await site.pass(DEAD_SERVER_MS);
  site.note(`${server.address} is back`);
  await server.start();
  // The next step may take the other server out of service.
  if (!(await site.isUsed(server, RECOVERY_MS))) throw new Broken('served', `${server.address} gets no visitors again`);
  await site.confirm('served');
}

export async function night(site: Site, [robot]: readonly string[]): Promise<void> {
  const startMs = performance.now();
  site.note(`only a ${robot} visits`);
  site.crowd = robot as Crowd;
  await site.pass(NIGHT_MS);
  // The night outlasts any work on the nodes. If all of them have restarted, they get a whole night too.
  await site.until(2 * NIGHT_MS, () => !site.company.isDisturbed);
  const startsMs = [...site.company.serving.values()];
  if (startsMs.every((atMs) => atMs > startMs)) await site.pass(Math.max(...startsMs) + NIGHT_MS - performance.now());
  // The message about a bot that has failed alone may still be on its way.
  if (robot === 'bot') site.unsoundMs = performance.now();
  site.crowd = 'everybody';
  await site.confirm('served');
}

/** A newsletter brings nearly as many readers as the database can serve. Returns the share of failed requests. */
export async function surge(site: Site, visitors: Visitors): Promise<number> {
  site.note('a newsletter brings 28 readers a second to one node');
  site.allow({ isSound: false });
  const failedRatio = watchFailures(site);
  const timer = setInterval(
    () => void visitors.visit('sale', site.company.serving.keys().next().value),
    SURGE_VISIT_EVERY_MS,
  );
  await pass(SURGE_MS);
  clearInterval(timer);
  const ratio = failedRatio();
  await site.until(RECOVERY_MS, () => site.application.queriesCount === 0);
  await site.confirm('served', RECOVERY_MS);
  return ratio;
}
