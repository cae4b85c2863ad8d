/** Applies the app of `flotilla expose` as `apply` does, and also reports on its backends and its virtual address. */
import { isLoopback } from '@flotilla/node';
import { type BackendHealth, EXIT, FlotillaError, oneLine } from '@flotilla/shared';
import { certificatesOf } from '@flotilla/shared/runtime';
import { loadApplyApps } from '../apps/index.ts';
import { CliError } from '../cli-error.ts';
import { type ApiClient, hasErrorCode, LOCAL_READ } from '../client/index.ts';
import { type ApiContext, confirmOnTerminal } from '../command-base/index.ts';
import type { ConfigFiles } from '../document/index.ts';
import { readText } from '../files.ts';
import { FIRST_CHECKS_POLL_MS } from '../limits.ts';
import { backendLine, readBackends } from '../outcome/index.ts';
import { renderDiff } from '../output/diff.ts';
import { isInService, printerOf, remark, warn } from '../output/index.ts';
import { Deadline, poll } from '../wait.ts';
import { failIfBroken } from './broken-site.ts';
import { planSite, type SitePlan } from './plan-site.ts';
import { withOptionNames } from './refusal.ts';
import type { ExposeOptions, SiteOptions } from './site-options.ts';
import { unusedOptions } from './unused-options.ts';
import { waitForAddress } from './virtual-address.ts';

/** A container that was started a moment ago may fail its first check, and then needs two intervals of 5 s. */
const BACKEND_WAIT_MS = 15_000;
/** After a concurrent change of the same site or of the addresses, the app is built again. */
const ATTEMPTS_MAX_COUNT = 16;

export async function runExpose(context: ApiContext, host: string, options: ExposeOptions): Promise<void> {
  const site = siteOptionsOf(options);
  for (let attempt = 1; ; attempt++) {
    try {
      return await applySite(context, await planSite(context.client, host, site), options);
    } catch (error) {
      const isOvertaken = error instanceof FlotillaError && error.code === 'VERSION_MISMATCH';
      const isConcurrent = isOvertaken || hasErrorCode(error, 'VERSION_MISMATCH', 'REVISION_MISMATCH');
      if (!isConcurrent || attempt === ATTEMPTS_MAX_COUNT) withOptionNames(error);
    }
  }
}

function siteOptionsOf(options: ExposeOptions): SiteOptions {
  const { typed, httpPort, httpsPort, acmeCa, acmeEmail, acmeDirectory, ...rest } = options;
  // A default port must not move a site, and an empty environment variable counts as unset.
  return {
    ...rest,
    ...(httpPort !== undefined && typed.includes('--http-port') && { httpPort }),
    ...(httpsPort !== undefined && typed.includes('--https-port') && { httpsPort }),
    ...(acmeEmail ? { acmeEmail } : {}),
    ...(acmeDirectory ? { acmeDirectory } : {}),
    ...(acmeCa ? { acmeCaPem: readBundle(acmeCa) } : {}),
  };
}

/** Returns only the certificates, so that a private key in the same file is not uploaded. */
function readBundle(file: string): string {
  const certificates = certificatesOf(readText(file, 'check --acme-ca or FLOTILLA_ACME_CA'));
  if (certificates.length === 0) throw new CliError(EXIT.usage, `${file}: no PEM certificate found`);
  return certificates.map(String).join('');
}

async function applySite(context: ApiContext, plan: SitePlan, options: ExposeOptions): Promise<void> {
  const { app, preview, destination, version, revision } = plan;
  for (const text of unusedOptions(options.typed, plan)) warn(oneLine(text));
  if (plan.isAdopted)
    remark(`${destination.host} becomes app ${app.app}. If a cluster file has its routes and pool, remove them there.`);
  if (options.dryRun !== true && preview.diff.impact.backendsRemoved.length > 0) {
    const question = `${renderDiff(preview.diff)}\nRemove the backends that --to does not list?`;
    await confirmOnTerminal(question, options);
  }
  const { url, certificates: [certificate = null] = [] } = preview.apps[0]?.hosts[0] ?? {};
  const { applyApps } = await loadApplyApps();
  let failingRevision: number | undefined;
  await applyApps(context, filesOf(plan), {
    ...options,
    yes: true,
    expandEnv: false,
    // The app was built from its edits, so only those are undone that the options replace.
    overwrite: true,
    takeOver: options.takeOver === true || plan.isAdopted || plan.liftsRule,
    generated: {
      source: 'expose',
      version,
      revision,
      fields: { url, pool: app.app, certificate },
      async settle(written) {
        const { hasBackend, failures } = await settle(context, plan, options);
        if (!hasBackend) failingRevision = written;
        return failures;
      },
    },
  });
  if (failingRevision !== undefined) await failIfBroken(context.client, destination.host, failingRevision);
}

function filesOf({ app, config }: SitePlan): ConfigFiles {
  const files = [
    { name: `app ${app.app}`, text: '', value: { ...app } },
    ...(config === undefined ? [] : [{ name: 'cluster', text: '', value: { ...config } }]),
  ];
  return { path: '.', isDirectory: false, files };
}

/** Waits for the backends and the address. It is a failure if no node holds the address. */
async function settle(context: ApiContext, plan: SitePlan, options: ExposeOptions) {
  const { client, format } = context;
  const { app, destination } = plan;
  const { host, protocol, address } = destination;
  const print = printerOf(format);
  print('waiting for the health checks');
  const states = await awaitBackends(client, app.app);
  const working = states.filter(({ verdict }) => verdict === 'up');
  const addressOf = ({ backend }: BackendHealth) => app.backends?.find(({ id }) => id === backend)?.address ?? backend;
  for (const state of working) print(backendLine(addressOf(state), state));
  const { items: members } = await client.get('GET /v1/members', { query: LOCAL_READ });
  if (members.length > 1 && options.to.some((target) => isLoopback(target.host)))
    warn('a backend has a loopback address, so each node sends requests to its own machine');
  const problem = options.address && address !== null ? await waitForAddress(client, address, print) : null;
  if (protocol === 'http' && app.plainHttp !== true)
    print(`${host} is not a public name, so it uses plain HTTP. For HTTPS, add --certificate or --acme.`);
  return { hasBackend: working.length > 0, failures: problem === null ? [] : [oneLine(problem)] };
}

/** Waits until all backends have a verdict, and one is up unless none is in service. */
function awaitBackends(client: ApiClient, pool: string): Promise<BackendHealth[]> {
  const isSettled = (states: readonly BackendHealth[]): boolean =>
    states.every(({ verdict }) => verdict !== 'unknown') &&
    (states.some(({ verdict }) => verdict === 'up') || !states.some(isInService));
  return poll(async () => (await readBackends(client)).filter((state) => state.pool === pool), {
    until: isSettled,
    everyMs: FIRST_CHECKS_POLL_MS,
    deadline: new Deadline(BACKEND_WAIT_MS),
  });
}
