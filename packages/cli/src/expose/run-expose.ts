/** Applies the edit of `flotilla expose`, and reports on the backends, the address and the certificate. */
import { isLoopback } from '@flotilla/node';
import { type DryRunResponse, EXIT, FlotillaError, type Guard, oneLine } from '@flotilla/shared';
import { clientPort, publishedHttpsPort } from '@flotilla/shared/apps';
import { certificatesOf } from '@flotilla/shared/runtime';
import { CliError } from '../cli-error.ts';
import { type ApiClient, ApiError, LOCAL_READ } from '../client/index.ts';
import { type ApiContext, confirmOnTerminal } from '../command-base/index.ts';
import { readText } from '../files.ts';
import { awaitVerdict, type GuardOptions, guardQuery, isKept, isRejected } from '../guards/index.ts';
import { FLOTILLA } from '../invocation.ts';
import { FIRST_CHECKS_POLL_MS } from '../limits.ts';
import {
  backendDoubts,
  backendLine,
  readBackends,
  readIssued,
  reportOutcome,
  waitForCertificate,
} from '../outcome/index.ts';
import { renderDiff } from '../output/diff.ts';
import { printerOf, showDone, warn } from '../output/index.ts';
import { Deadline, poll } from '../wait.ts';
import { checkApps } from './app-hosts.ts';
import { failIfBroken } from './broken-site.ts';
import { defaultHttpPort, type NodePorts, publishingAdvice, refuseUnpublished, siteUrl } from './client-ports.ts';
import { editConfig } from './edit-config.ts';
import type { Site } from './place-site.ts';
import { exposeSite, redirectSite, type SiteEdit } from './site.ts';
import { unusedOptions } from './unused-options.ts';

/** Time for the steering processes to start and for one node to get the lease. */
const ADDRESS_WAIT_MS = 20_000;
/** A container that was started a moment ago may fail its first check, and then needs two intervals of 5 s. */
const BACKEND_WAIT_MS = 15_000;
const SERVED_WAIT_MS = 5_000;

export interface ExposeOptions
  extends Omit<Site, 'host' | 'acmeCaPem' | 'issued' | 'redirectPort' | 'owners' | 'discovered'>,
    GuardOptions {
  /** The long flags on the command line, without defaults and environment variables. */
  readonly typed: readonly string[];
  readonly acmeCa?: string;
  readonly timeout: number;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

type Print = (text: string) => void;

export async function runExpose(context: ApiContext, host: string, options: ExposeOptions): Promise<void> {
  const { client, format } = context;
  let site = siteOf(host, options);
  const { node } = await client.get('GET /v1/status');
  const { items: members } = await client.get('GET /v1/members', { query: LOCAL_READ });
  const guarding = await guardQuery(client, options);
  const print = printerOf(format);
  const review = async ({ warnings }: Pick<SiteEdit, 'warnings'>, preview: DryRunResponse): Promise<boolean> => {
    print(renderDiff(preview.diff));
    for (const text of [...warnings, ...preview.warnings.map(({ path, message }) => `${path}: ${message}`)])
      warn(oneLine(text));
    if (options.dryRun === true) return false;
    if (preview.diff.impact.backendsRemoved.length > 0)
      await confirmOnTerminal('Remove the backends that --to does not list?', options);
    return true;
  };
  const { edit, preview, revision, isWritten, isGuarded } = await editConfig(
    client,
    async (current) => {
      if (!options.typed.includes('--http-port')) site = { ...site, httpPort: defaultHttpPort(node, current, host) };
      site = {
        ...site,
        redirectPort: publishedHttpsPort(node, site) ?? site.httpsPort,
        owners: await checkApps(client, host),
        discovered: current.pools.some(({ discover }) => discover)
          ? (await client.get('GET /v1/discoveries')).items
          : [],
      };
      const next = exposeSite(current, { ...site, issued: await readIssued(client, current) }, Date.now());
      refuseUnpublished(node, current, next, site.httpPort);
      return next;
    },
    review,
    guarding,
  ).catch(withOwnHint);
  for (const text of unusedOptions(options.typed, host, edit)) warn(oneLine(text));
  const { pool, certificate } = edit;
  const url = siteUrl(node, host, edit);
  const result = {
    url,
    pool,
    certificate: certificate?.name ?? null,
    revision,
    changed: isWritten,
    diff: preview.diff,
  };
  const showUnfinished = (guard: Guard): void => {
    if (format !== 'table')
      showDone(format, '', { ...result, guard, problems: isRejected(guard) ? guard.evidence : [] });
  };
  if (edit.isRedirectDeferred) print('HTTP keeps serving the site until it has a certificate.');
  if (options.dryRun === true) return showDone(format, preview.changed ? 'nothing was changed' : 'no changes', result);
  print(isWritten ? `revision ${revision}` : 'no changes');
  // The cluster orders the certificate meanwhile.
  let guard = await awaitVerdict(context, { revision, changed: isWritten, guarded: isGuarded }, options);
  if (guard !== null && !isKept(guard)) {
    // Waiting would use up the time for the confirmation, and a redirect would outlast an undo of its target.
    if (!isRejected(guard) && certificate?.acme) print('Once it is confirmed, repeat this command to finish HTTPS.');
    return showUnfinished(guard);
  }
  const poolProblems = await reportBackends(client, edit, { revision, host }, print);
  const hasBackend = poolProblems.length === 0;
  if (members.length > 1 && site.to.some((target) => isLoopback(target.host)))
    warn('a backend has a loopback address, so each node sends requests to its own machine');
  const problems = [await waitForAddress(client, edit.address, print)];
  if (certificate === null && site.plainHttp !== true)
    print(`${host} is not a public name, so it uses plain HTTP. For HTTPS, add --certificate or --acme.`);
  const wait = { timeoutMs: options.timeout, print, printsReasons: format === 'table' };
  const order = certificate?.acme ? await waitForCertificate(client, certificate.name, wait) : null;
  const problem = order?.problem ?? (await listenerProblem(client, edit.listener, revision));
  problems.push(problem);
  if (edit.isRedirectDeferred && order?.isIssued === true && problem === null) {
    const redirected = await editConfig(client, (current) => redirectSite(current, site, edit), review, guarding);
    result.revision = redirected.revision;
    result.changed ||= redirected.isWritten;
    print(`revision ${redirected.revision}`);
    if (redirected.isGuarded)
      guard = await awaitVerdict(context, { revision: redirected.revision, guarded: true }, options);
    if (guard !== null && !isKept(guard)) return showUnfinished(guard);
  } else if (edit.isRedirectDeferred)
    warn('HTTP does not redirect yet; repeat this command once the certificate is issued');
  const unsolved = problems.filter((problem) => problem !== null);
  const obstacle = obstacleOf(url, { node, edit, hasBackend, awaitsCertificate: order?.isIssued === false });
  const doubt = (await backendDoubts(client, new Set([edit.pool]))).get(edit.pool);
  const serving = obstacle === null && unsolved.length === 0 && doubt?.isFault !== true;
  const seen = doubt === undefined ? `Serving ${url}` : oneLine(`${url} is configured, but ${doubt.text}`);
  const final = { ...result, ...(guard && { guard }), serving, problems: [...poolProblems, ...unsolved] };
  if (unsolved.length === 0) return showDone(format, obstacle ?? seen, final);
  if (format !== 'table') showDone(format, '', final);
  const advice = 'The site is configured and the cluster keeps trying. To check on it, repeat this command.';
  throw new CliError(EXIT.failure, [...unsolved.map(oneLine), advice].join('\n'));
}

interface Findings {
  readonly node: NodePorts;
  readonly edit: SiteEdit;
  readonly hasBackend: boolean;
  readonly awaitsCertificate: boolean;
}

/** Returns why clients do not get the site, or null. */
function obstacleOf(url: string, { node, edit, hasBackend, awaitsCertificate }: Findings): string | null {
  if (clientPort(node, edit.port) === null)
    return `${url} is configured, but only containers reach it, because port ${edit.port} is not published.\n${publishingAdvice(node, edit)}`;
  if (awaitsCertificate) return `${url} is served once its certificate is issued`;
  return hasBackend
    ? null
    : `${url} is configured, but none of its backends has passed a health check and is in service`;
}

function siteOf(host: string, options: ExposeOptions): Site {
  const { acmeCa, acmeEmail, acmeDirectory, ...rest } = options;
  // An empty environment variable counts as unset.
  return {
    ...rest,
    host,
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

/** The API's hint for a port that cannot be opened names a query parameter, which this command does not have. */
function withOwnHint(error: unknown): never {
  if (!(error instanceof ApiError) || error.code !== 'CONFLICT') throw error;
  if (!error.details.some(({ path }) => path.endsWith('.port'))) throw error;
  throw new FlotillaError('CONFLICT', error.message, {
    details: error.details,
    hint: 'Free the port on that node, or set --http-port and --https-port. Ports below 1024 need CAP_NET_BIND_SERVICE.',
  });
}

/** Returns the problems of the site's pool. */
async function reportBackends(
  client: ApiClient,
  edit: SiteEdit,
  { revision, host }: { readonly revision: number; readonly host: string },
  print: Print,
): Promise<string[]> {
  const { document, pool } = edit;
  print('waiting for the health checks');
  const deadline = new Deadline(BACKEND_WAIT_MS);
  const problems = await reportOutcome(client, {
    revision,
    concerns: (name) => name === pool,
    waitMs: BACKEND_WAIT_MS,
  });
  const states = await poll(async () => (await readBackends(client)).filter((state) => state.pool === pool), {
    until: (all) => all.every(({ verdict }) => verdict !== 'unknown'),
    everyMs: FIRST_CHECKS_POLL_MS,
    deadline,
  });
  const backends = document.pools.find(({ name }) => name === pool)?.backends ?? [];
  for (const state of states)
    print(backendLine(backends.find(({ id }) => id === state.backend)?.address ?? state.backend, state));
  if (problems.length > 0 && !states.some(({ verdict }) => verdict === 'up'))
    await failIfBroken(client, edit, host, revision);
  return problems;
}

/** An unchanged configuration may not work either, for example if a private key cannot be decrypted. */
async function listenerProblem(client: ApiClient, listener: string, revision: number): Promise<string | null> {
  const { faults } = await client.get('GET /v1/served', { query: { revision, listener, timeoutMs: SERVED_WAIT_MS } });
  return faults.length === 0 ? null : `${faults.join('; ')}. See ${FLOTILLA} status`;
}

/** Returns why no node holds the address, or null. */
async function waitForAddress(client: ApiClient, name: string | null, print: Print): Promise<string | null> {
  if (name === null) return null;
  const read = async () => {
    const { addresses, nodes } = await client.get('GET /v1/steering');
    return { placement: addresses.find((item) => item.name === name), nodes };
  };
  const { placement, nodes } = await poll(read, {
    until: (now) => now.placement?.holders.length !== 0,
    everyMs: FIRST_CHECKS_POLL_MS,
    deadline: new Deadline(ADDRESS_WAIT_MS),
  });
  if (placement === undefined) return `the virtual address ${name} was removed in the meantime`;
  if (placement.holders.length > 0) {
    print(`address ${placement.address} is on ${placement.holders.join(', ')}`);
    return null;
  }
  const reasons = nodes.flatMap(({ id, reasons: texts }) => texts.map((text) => `${id}: ${text}`));
  return `no node holds ${placement.address}: ${reasons.join('; ') || placement.reason}. See ${FLOTILLA} doctor`;
}
