/**
 * The API routes for user leases: exclusive locks with a TTL and a fencing token that increases with each new holder.
 */
import { randomBytes } from 'node:crypto';
import { FlotillaError, type Lease } from '@flotilla/shared';
import { closed, LEASE_DEFAULT_MS } from '@flotilla/shared/schema';
import type { FastifyInstance } from 'fastify';
import Type from 'typebox';
import type { ApiContext } from '../../api/context.ts';
import { fresh, idParameter, list, NoQuery, originOf, ReadQuery } from '../../api/exchange.ts';
import { addRoute } from '../../api/route.ts';
import { INCARNATION_BYTES } from '../../limits.ts';
import { LEASE_MAX_MS } from '../../state-machine/index.ts';
import type { LeaseRow } from './state/tables.ts';
import { tokenAt } from './state/tokens.ts';
import type { TakeoverDelays } from './takeover-delays.ts';

const tags = ['leases'];
const NameParameters = closed({ name: idParameter });
const token = Type.Integer({ minimum: 1, description: 'Fencing token of the lease.' });
const TakeBody = closed({
  holder: Type.String({ minLength: 1, maxLength: 200, description: 'Human-readable name of the holder.' }),
  ttlMs: Type.Integer({
    minimum: LEASE_DEFAULT_MS,
    maximum: LEASE_MAX_MS,
    description: 'The lease expires after this time unless it is renewed.',
  }),
});
const RenewBody = closed({ token });
const ReleaseQuery = closed({ token });

export function lockRoutes(app: FastifyInstance, context: ApiContext, delays: TakeoverDelays): void {
  addRoute(
    app,
    'GET /v1/leases',
    { config: { role: 'viewer' }, schema: { tags, summary: 'List leases', querystring: ReadQuery } },
    async (request, reply) => {
      const host = await fresh(context, request, reply);
      const items = [...host.state.leases.entries()].map(([name, row]) => leaseView(name, row));
      return list(host, request, items);
    },
  );
  addRoute(
    app,
    'POST /v1/leases/:name',
    {
      config: { role: 'operator' },
      schema: {
        tags,
        summary: 'Acquire a lease; 409 if it is already held',
        params: NameParameters,
        querystring: NoQuery,
        body: TakeBody,
      },
    },
    async (request) => {
      const { name } = request.params as { name: string };
      const { holder, ttlMs } = request.body as { holder: string; ttlMs: number };
      const session = randomBytes(INCARNATION_BYTES).toString('hex');
      const host = context.host();
      const { index } = await host.propose({
        type: 'lease.take',
        name,
        holder,
        session,
        ttlMs,
        ...originOf(request),
      });
      await delays.wait(name);
      return { name, holder, ttlMs, token: tokenAt(host.state, index) };
    },
  );
  addRoute(
    app,
    'PUT /v1/leases/:name',
    {
      config: { role: 'operator' },
      schema: {
        tags,
        summary: 'Renew a lease; 409 if it was lost',
        params: NameParameters,
        querystring: NoQuery,
        body: RenewBody,
      },
    },
    async (request) => {
      const { name } = request.params as { name: string };
      const items = [{ name, token: (request.body as { token: number }).token }];
      const host = context.host();
      const { changed } = await host.propose({ type: 'lease.renew', items, ...originOf(request) });
      const row = host.state.leases.get(name);
      if (!changed || row === undefined) throw new FlotillaError('CONFLICT', `the lease ${name} was lost`);
      return leaseView(name, row);
    },
  );
  addRoute(
    app,
    'DELETE /v1/leases/:name',
    {
      config: { role: 'operator' },
      schema: { tags, summary: 'Release a lease', params: NameParameters, querystring: ReleaseQuery },
    },
    async (request) => {
      const { name } = request.params as { name: string };
      const wanted = (request.query as { token: number }).token;
      const host = context.host();
      const { changed } = await host.propose({ type: 'lease.release', name, token: wanted, ...originOf(request) });
      return { name, released: changed };
    },
  );
}

function leaseView(name: string, { holder, token: own, ttlMs, grantedMs, renewedMs }: LeaseRow): Lease {
  return { name, holder, token: own, ttlMs, since: grantedMs, renewed: renewedMs };
}
