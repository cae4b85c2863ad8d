/** Compares the pages of the two pools of a shift, before any client is sent to the new one. */
import { type BackendHealth, EXIT, isHealthy, isInService } from '@flotilla/shared';
import { CliError } from '../cli-error.ts';
import type { ApiClient } from '../client/index.ts';
import { remark } from '../output/index.ts';
import { poll } from '../wait.ts';
import { judgeProbes, type ProbeVerdict } from './app-probes.ts';
import * as pages from './pages.ts';
import { acceptAdvice, type ProbeOptions } from './probe-options.ts';
import { inChunks, Prober } from './prober.ts';
import { storedReason } from './stored-reason.ts';

const NEW_SERVERS_MAX_COUNT = 8;
const OLD_SERVERS_COUNT = 2;
/** A page counts as worse only if it is so in each round, because the first request to a server may find it cold. */
const ROUNDS_COUNT = 3;
const ROUND_PAUSE_MS = 1_000;
const EVIDENCE_MAX_COUNT = 8;

interface Shift {
  readonly to: string;
  readonly [field: string]: unknown;
}

interface Question {
  readonly id: string;
  readonly page: pages.Page;
  text?: string;
  /** The value of `--accept` that would excuse it. */
  path?: string;
}

/** Throws if the new pool serves a page worse than the old one, or fails a probe of the app. */
export async function probeShift(client: ApiClient, shift: Shift, options: ProbeOptions): Promise<void> {
  const { probe: named = [], accept = [] } = options;
  if (named === false) return remark('unproven: no page was requested, because of --no-probe');
  const plan = await client.call('POST /v1/shifts/plan', { body: shift });
  const { from, routes } = plan.body;
  if (from === null) return;
  const { to } = shift;
  const wanted = (await shiftedPages(client, from, routes, named)).filter((page) => !pages.isAccepted(page, accept));
  const [olds, news] = await Promise.all([serversOf(client, from), serversOf(client, to)]);
  const prober = new Prober(client);
  const unproven = new Set<string>();
  const compare = async (question: Question): Promise<void> => {
    const { id, page } = question;
    const request = `GET ${pages.pageText(page)}`;
    const now = await prober.page({ pool: to, id }, page);
    delete question.text;
    if (now === null) return void unproven.add(`${request} was not sent: ${prober.refusal}`);
    if (pages.isPerfect(now.grades)) return;
    const results = olds.slice(0, OLD_SERVERS_COUNT).map((old) => prober.page({ pool: from, id: old }, page));
    const old = (await Promise.all(results)).filter((result) => result !== null);
    const better = old.find(({ grades }) => pages.comparePage(now.grades, grades, []) === 'worse');
    const [lost] = pages.unacceptedLosses(now, accept);
    question.path = better === undefined && lost !== undefined ? lost : page.path;
    if (better !== undefined)
      question.text = `${request} gets ${now.text} from ${to}/${id}; pool ${from} responds with ${better.text}`;
    else if (lost !== undefined) question.text = `${request} gets ${now.text} from ${to}/${id}`;
    else if (pages.isBroken(now.grades)) unproven.add(`${request} gets ${now.text}, but pool ${from} is no better`);
  };
  let open = news.slice(0, NEW_SERVERS_MAX_COUNT).flatMap((id) => wanted.map((page): Question => ({ id, page })));
  let roundsCount = 0;
  const round = async (): Promise<void> => {
    await inChunks(open, compare);
    open = open.filter(({ text }) => text !== undefined);
    roundsCount++;
  };
  await poll(round, { everyMs: ROUND_PAUSE_MS, until: () => open.length === 0 || roundsCount === ROUNDS_COUNT });
  const worse = open.map(({ page, text = '', path = page.path }) => ({ text, path }));
  if (worse.length > 0) throw await refuse(client, { from, to }, `serves worse than pool ${from}`, worse);
  const shifted = new Set(routes.map(({ listener, key }) => `${listener}/${key}`));
  const verdicts = await runAppProbes(news, async (id) => {
    const outcomes = await prober.appProbes({ pool: to, id }, from);
    const own = outcomes.filter(({ route }) => route === null || shifted.has(route));
    return judgeProbes(own, `${to}/${id}`, accept);
  });
  const failed = verdicts.flatMap((verdict) => verdict.failed);
  if (failed.length > 0) throw await refuse(client, { from, to }, 'fails the probes', failed);
  for (const text of verdicts.flatMap((verdict) => verdict.unproven)) unproven.add(text);
  for (const text of unproven) remark(`unproven: ${text}`);
}

/** Returns the last verdict of each server. Those that fail are probed again. */
async function runAppProbes(ids: readonly string[], probe: (id: string) => Promise<ProbeVerdict>) {
  const verdicts = new Map<string, ProbeVerdict>();
  const open = (): string[] => ids.filter((id) => verdicts.get(id)?.failed.length !== 0);
  let roundsCount = 0;
  const round = (): Promise<void> => inChunks(open(), async (id) => void verdicts.set(id, await probe(id)));
  await poll(round, { everyMs: ROUND_PAUSE_MS, until: () => open().length === 0 || ++roundsCount === ROUNDS_COUNT });
  return [...verdicts.values()];
}

async function shiftedPages(
  client: ApiClient,
  from: string,
  shifted: readonly { listener: string; key: string }[],
  named: readonly string[],
): Promise<pages.Page[]> {
  const [topology, configured] = await Promise.all([client.get('GET /v1/topology'), client.get('GET /v1/listeners')]);
  const keys = new Set(shifted.map(({ listener, key }) => `${listener}/${key}`));
  const listeners = topology.listeners.map((listener) => ({
    ...listener,
    routes: listener.routes.filter(({ key }) => keys.has(`${listener.name}/${key}`)),
  }));
  return pages.pagesOf(from, { listeners, configured: configured.items }, named);
}

/** Returns the IDs of the backends that get the requests of a pool. A backup gets none, and may serve other pages. */
async function serversOf(client: ApiClient, pool: string): Promise<string[]> {
  const [health, backends] = await Promise.all([
    client.get('GET /v1/health', { query: { pool } }),
    client.get('GET /v1/pools/:name/backends', { params: { name: pool } }),
  ]);
  const priorities = new Map(backends.items.map(({ id, priority }) => [id, priority]));
  const priorityOf = ({ backend }: BackendHealth): number => priorities.get(backend) ?? 0;
  const serving = health.items.filter((item) => isInService({ weight: 1, ...item }) && isHealthy(item.verdict));
  const first = Math.min(...serving.map(priorityOf));
  return serving.filter((item) => priorityOf(item) === first).map(({ backend }) => backend);
}

/** Records the refusal, so that it is announced, and returns the error. */
async function refuse(
  client: ApiClient,
  { from, to }: { from: string; to: string },
  predicate: string,
  worse: readonly { readonly text: string; readonly path: string }[],
): Promise<CliError> {
  const evidence = worse.map(({ text }) => text).slice(0, EVIDENCE_MAX_COUNT);
  const reason = storedReason(evidence[0] ?? '', [from, to]);
  await client.call('POST /v1/deployments', { body: { pool: to, refusedShift: { from, reason } } });
  const lines = [
    `pool ${to} ${predicate}, so nothing was shifted:`,
    ...evidence.map((text) => `  ${text}`),
    ...acceptAdvice(worse.map(({ path }) => path)),
  ];
  return new CliError(EXIT.failure, lines.join('\n'));
}
