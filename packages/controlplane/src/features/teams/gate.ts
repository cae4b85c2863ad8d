/**
 * Applies the rules in `rules.ts` to the requests of a token for apps. What they do not list is refused. Then applies those in
 * `selection.ts`, if the request selects an app.
 */
import { type Endpoint, FlotillaError, isObject, type TokenScope } from '@flotilla/shared';
import type { FastifyReply, FastifyRequest } from 'fastify';
import type { ApiContext } from '../../api/context.ts';
import type { ReadParameters } from '../../api/exchange.ts';
import { selectedApp } from '../../api/scope-gate.ts';
import { Holdings } from '../apps/index.ts';
import { SCOPE_LIMITS, outOfScope } from '../tokens/index.ts';
import type { Call } from './call.ts';
import { app as checkApp } from './checks.ts';
import { type Rule, RULES } from './rules.ts';
import { checkExists, selectionOf, SELECTIONS } from './selection.ts';

const COMMON_PARAMETERS = ['consistency', 'wait', 'timeoutMs', 'dryRun'];
const LISTED_DEFAULT_COUNT = 100;
const LISTED_MAX_COUNT = 1_000;
/** YAML with comments is larger than the JSON that it becomes. */
const BODY_MAX_BYTES = 2 * SCOPE_LIMITS.bytes;
const QUEUED_MAX_COUNT = 64;

type Listed = { readonly items: readonly unknown[] };

const requestedLimits = new WeakMap<FastifyRequest, number>();
/** Limits are checked before a write, so the writes of a token that could exceed them run one after the other. */
const writeQueues = new WeakMap<TokenScope, { count: number; last: Promise<void> }>();

function ruleOf(endpoint: string): Rule {
  const rule = RULES[endpoint as Endpoint] as Rule | undefined;
  if (rule === undefined) throw outOfScope(`${endpoint} needs a token with a role; this one is only for its apps`);
  return rule;
}

export const canSelect = (endpoint: string): boolean => Object.hasOwn(SELECTIONS, endpoint);

const selectionRule = (endpoint: string) => SELECTIONS[endpoint as Endpoint] as Pick<Rule, 'check' | 'show'>;

export function admit({ headers }: FastifyRequest, endpoint: string): void {
  ruleOf(endpoint);
  if (Number(headers['content-length']) > BODY_MAX_BYTES)
    throw new FlotillaError('TOO_LARGE', `a token for apps can send at most ${BODY_MAX_BYTES} bytes`);
}

function callOf(api: ApiContext, request: FastifyRequest): Call {
  const { scope } = request.caller as { scope: TokenScope };
  const { params, query, body, headers } = request as unknown as Call;
  return { scope, own: new Holdings(api.host().state, scope), params, query, body, headers };
}

function selectedCall(api: ApiContext, request: FastifyRequest, app: string): Call {
  const { params, query, body, headers } = request as unknown as Call;
  return { ...selectionOf(api.host().state, app), params, query, body, headers };
}

export async function check(api: ApiContext, reply: FastifyReply, endpoint: string): Promise<void> {
  const { request } = reply;
  const app = selectedApp(request);
  if (request.caller?.scope !== undefined) await checkToken(api, reply, endpoint);
  if (app !== undefined) await select(api, request, endpoint, app);
  const hasLimit = ruleOf(endpoint).query?.split(' ').includes('limit') === true;
  if (!hasLimit || viewsOf(api, request, endpoint).length === 0) return;
  // The entries of others must not use up the limit.
  const query = request.query as Call['query'];
  requestedLimits.set(request, Number(query['limit'] ?? LISTED_DEFAULT_COUNT));
  query['limit'] = LISTED_MAX_COUNT;
}

async function select(api: ApiContext, request: FastifyRequest, endpoint: string, app: string): Promise<void> {
  if (request.caller?.scope !== undefined) checkApp({ ...callOf(api, request), params: { name: app } });
  const host = api.host();
  // The app may just have been created through another node.
  if (!host.state.apps.has(app) && (request.query as ReadParameters).consistency !== 'local')
    await host.read('linearizable');
  checkExists(host.state, app);
  selectionRule(endpoint).check?.(selectedCall(api, request, app));
}

async function checkToken(api: ApiContext, reply: FastifyReply, endpoint: string): Promise<void> {
  const { request } = reply;
  const rule = ruleOf(endpoint);
  const { query, body, scope } = callOf(api, request);
  refuseUnlisted('query parameter', query, [...COMMON_PARAMETERS, ...(rule.query?.split(' ') ?? [])]);
  if (rule.body !== 'app') refuseUnlisted('field', body, rule.body?.split(' ') ?? []);
  // The gate for apps takes this as the consent of those apps, which a team can give only for its own.
  if (typeof query['changeApps'] === 'string') query['changeApps'] = ownApps(callOf(api, request), query['changeApps']);
  const isWrite = request.method !== 'GET' && rule.needsNoQuorum !== true;
  if (rule.mayGrow === true) await takeTurn(reply, scope);
  if (isWrite) await api.host().read('linearizable');
  try {
    rule.check?.(callOf(api, request));
  } catch (error) {
    // The item may just have been created through another node.
    if (isWrite || (query as ReadParameters).consistency === 'local') throw error;
    await api.host().read('linearizable');
    rule.check?.(callOf(api, request));
  }
}

function ownApps({ own }: Call, list: string): string {
  const named = list.split(',');
  return (named.includes('*') ? [...own.state.apps.keys()] : named).filter((name) => own.hasApp(name)).join();
}

function refuseUnlisted(what: string, values: unknown, allowed: readonly string[]): void {
  const details = Object.entries(isObject(values) ? values : {})
    .filter(([name, value]) => !allowed.includes(name) && value !== false)
    .map(([path]) => ({ path, message: `this ${what} needs a token with a role` }));
  if (details.length > 0) throw outOfScope(`a token for apps cannot use ${details[0]?.path}`, details);
}

/** Waits until the earlier writes of the token have ended, or their clients have left. */
function takeTurn({ raw }: FastifyReply, scope: TokenScope): Promise<void> {
  const queue = writeQueues.getOrInsert(scope, { count: 0, last: Promise.resolve() });
  if (queue.count >= QUEUED_MAX_COUNT)
    throw new FlotillaError('TOO_MANY', 'this token has too many changes in progress', { retryAfterSeconds: 1 });
  const { last } = queue;
  const ended = new Promise<void>((resolve) => (raw.closed ? resolve() : void raw.once('close', resolve)));
  queue.count++;
  queue.last = Promise.all([last, ended]).then(() => void queue.count--);
  return last;
}

export function show(api: ApiContext, request: FastifyRequest, endpoint: string, payload: unknown): unknown {
  const views = viewsOf(api, request, endpoint);
  if (views.length === 0) return payload;
  const shown = views.reduce((body, view) => view(body), JSON.parse(String(payload)) as Listed);
  const limit = requestedLimits.get(request);
  if (limit === undefined || shown.items.length <= limit) return JSON.stringify(shown);
  const items = ruleOf(endpoint).isOldestFirst === true ? shown.items.slice(-limit) : shown.items.slice(0, limit);
  return JSON.stringify({ ...shown, items, ...('isTruncated' in shown && { isTruncated: true }) });
}

/** The view of the token comes first, so a selection can only narrow it. */
function viewsOf(api: ApiContext, request: FastifyRequest, endpoint: string): ((body: Listed) => Listed)[] {
  const app = selectedApp(request);
  const bound = ({ show: view }: Pick<Rule, 'show'>, call: () => Call) =>
    view === 'all' ? [] : [(body: Listed) => view(body as never, call()) as Listed];
  return [
    ...(request.caller?.scope === undefined ? [] : bound(ruleOf(endpoint), () => callOf(api, request))),
    ...(app === undefined ? [] : bound(selectionRule(endpoint), () => selectedCall(api, request, app))),
  ];
}
