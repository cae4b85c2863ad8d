/** The API routes of sites: their status, and drains. */
import { FlotillaError } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import type { FastifyInstance, FastifyRequest } from 'fastify';
import Type from 'typebox';
import type { ApiContext } from '../../api/context.ts';
import { ForceQuery, idParameter, originOf } from '../../api/exchange.ts';
import { routeGroup } from '../../api/route.ts';
import type { Knowledge } from './knowledge.ts';
import { REASON_MAX_CHARS } from './limits.ts';
import type { SiteDrain } from './state/index.ts';
import { sitesStatus } from './status.ts';
import type { SiteWatcher } from './watcher.ts';

interface SitesContext {
  readonly api: ApiContext;
  /** Returns null if no sites are configured. */
  readonly watcher: () => SiteWatcher | null;
}

const params = closed({ name: idParameter });
const DrainBody = closed({
  reason: Type.Optional(
    Type.String({
      maxLength: REASON_MAX_CHARS,
      pattern: '^\\P{Cc}*$',
      description: 'Shown to the operators of all locations.',
    }),
  ),
});

export function siteRoutes(app: FastifyInstance, context: SitesContext): void {
  const routes = routeGroup(app, context.api, 'steering');
  routes.add('GET /v1/sites', {
    summary: 'Show the locations and their names, as this node sees them',
    role: 'viewer',
    async handle() {
      context.api.refuseUnopened();
      const watcher = context.watcher();
      if (watcher?.verdicts === null) await watcher.refresh();
      return sitesStatus(watcher, context.api.nodeId);
    },
  });
  routes.add('PUT /v1/sites/:name/drain', {
    summary: 'Take a location out of the DNS answers of all locations',
    role: 'operator',
    params,
    querystring: ForceQuery,
    body: DrainBody,
    preValidation: (request, _reply, done) => {
      request.body ??= {};
      done();
    },
    handle: (request) => drainSite(context, request),
  });
  routes.add('DELETE /v1/sites/:name/drain', {
    summary: 'Return a drained location to the DNS answers of all locations',
    role: 'operator',
    params,
    async handle(request) {
      const change = await prepare(context, request);
      const changed = change.isDrained();
      // It is recorded in any case, so that it also ends a drain at a site that cannot be reached now.
      await change.record({ isDrained: false, reason: '' });
      return { site: change.site, changed };
    },
  });
}

async function drainSite(context: SitesContext, request: FastifyRequest) {
  const { site, isDrained, record, refusal } = await prepare(context, request);
  const { force = false } = request.query as { readonly force?: boolean };
  const { reason = '' } = request.body as { readonly reason?: string };
  if (isDrained()) {
    // The new version overrides a return that was requested meanwhile at a site that cannot be reached now.
    await record({ isDrained: true, reason });
    return { site, changed: false };
  }
  const refusedBefore = force ? null : refusal();
  if (refusedBefore !== null) throw refusedBefore;
  await record({ isDrained: true, reason });
  // Of two drains that overlap, even at different sites, at least one sees the other after it has recorded its own.
  const refusedAfter = force ? null : refusal();
  if (refusedAfter === null) return { site, changed: true };
  await record({ isDrained: false, reason: 'another location was drained or failed at the same time' });
  throw refusedAfter;
}

/** Brings the node's knowledge up to date, and returns the operations on the site that the request names. */
async function prepare({ api, watcher: current }: SitesContext, request: FastifyRequest) {
  const { name: site } = request.params as { readonly name: string };
  const host = api.host();
  await host.read('linearizable');
  const watcher = current();
  const names = watcher?.knowledge.plan.members.map(({ name }) => name) ?? [];
  if (watcher === null || !names.includes(site))
    throw new FlotillaError('NOT_FOUND', `there is no location ${site}`, {
      hint: watcher === null ? 'Configure steering.dns.sites first.' : `The locations are ${names.join(', ')}.`,
    });
  const { knowledge } = watcher;
  let verdicts = await watcher.refresh();
  return {
    site,
    isDrained: (): boolean => knowledge.drains.get(site)?.isDrained === true,
    record: async (fields: Pick<SiteDrain, 'isDrained' | 'reason'>): Promise<void> => {
      const known = knowledge.drains.get(site);
      const version = Math.max(Date.now(), (known?.version ?? 0) + 1);
      const report = knowledge.isFresh(site, performance.now()) ? knowledge.report(site)?.report : undefined;
      const requestsPerSecondBefore = report?.requestsPerSecond ?? null;
      const repeated = known?.isDrained && fields.isDrained ? { ...known, reason: fields.reason || known.reason } : {};
      const drain = { ...fields, requestsPerSecondBefore, ...repeated, site, version, by: knowledge.plan.site };
      await host.propose({ type: 'site.drain', drain, ...originOf(request) });
      verdicts = await watcher.refresh();
    },
    refusal: (): FlotillaError | null => {
      const [first, ...more] = verdicts.names.filter(({ essential }) => essential.includes(site));
      if (first === undefined) return refuseUnknownName(knowledge, site);
      const others = first.targets.flatMap((item) => (item.site === site ? [] : `${item.site}: ${item.reason}`));
      const served = more.length === 0 ? first.name : `${first.name} and ${more.length} more`;
      const details = others.length === 0 ? '' : ` (${others.join('; ')})`;
      return new FlotillaError('CONFLICT', `${site} is the last location that can serve ${served}${details}`, {
        hint: 'Repair or undrain another location first, or force the drain.',
      });
    },
  };
}

/** While a change is applied site by site, the site may serve a name that this cluster does not know it for. */
function refuseUnknownName(knowledge: Knowledge, site: string): FlotillaError | null {
  const { names, members } = knowledge.plan;
  const reportOf = (name: string) =>
    knowledge.isFresh(name, performance.now()) ? knowledge.report(name)?.report : undefined;
  const known = new Set(names.flatMap(({ name, targets }) => (targets.some((item) => item.site === site) ? name : [])));
  const others = members.flatMap(({ name }) =>
    name === site || knowledge.drains.get(name)?.isDrained ? [] : (reportOf(name) ?? []),
  );
  const last = Object.keys(reportOf(site)?.names ?? {}).find(
    (name) => !known.has(name) && !others.some((other) => other.readyNodes > 0 && other.names[name]?.shortage === ''),
  );
  if (last === undefined) return null;
  return new FlotillaError(
    'CONFLICT',
    `${site} is the last location that can serve ${last}, which only some locations have`,
    {
      hint: 'Apply the same steering.dns in all locations first, or force the drain.',
    },
  );
}
