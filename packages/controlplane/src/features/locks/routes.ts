/**
 * The API routes for user leases: exclusive locks with a TTL and a fencing token that increases with each new holder.
 */
import { randomBytes } from 'node:crypto';
import { FlotillaError, type Lease } from '@flotilla/shared';
import { closed, LEASE_DEFAULT_MS } from '@flotilla/shared/schema';
import type { FastifyInstance } from 'fastify';
import Type from 'typebox';
import type { ApiContext } from '../../api/context.ts';
import { idParameter, list, originOf } from '../../api/exchange.ts';
import { routeGroup } from '../../api/route.ts';
import { INCARNATION_BYTES } from '../../limits.ts';
import { LEASE_MAX_MS } from '../../state-machine/index.ts';
import type { LeaseRow } from './state/tables.ts';
import { tokenAt } from './state/tokens.ts';
import type { TakeoverDelays } from './takeover-delays.ts';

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
  const routes = routeGroup(app, context, 'leases');
  routes.read('GET /v1/leases', {
    summary: 'List leases',
    handle(host, request) {
      const items = [...host.state.leases.entries()].map(([name, row]) => leaseView(name, row));
      return list(host, request, items);
    },
  });
  routes.add('POST /v1/leases/:name', {
    summary: 'Acquire a lease; 409 if it is already held',
    role: 'operator',
    params: NameParameters,
    body: TakeBody,
    async handle(request) {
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
  });
  routes.add('PUT /v1/leases/:name', {
    summary: 'Renew a lease; 409 if it was lost',
    role: 'operator',
    params: NameParameters,
    body: RenewBody,
    async handle(request) {
      const { name } = request.params as { name: string };
      const items = [{ name, token: (request.body as { token: number }).token }];
      const host = context.host();
      const { changed } = await host.propose({ type: 'lease.renew', items, ...originOf(request) });
      const row = host.state.leases.get(name);
      if (!changed || row === undefined) throw new FlotillaError('CONFLICT', `the lease ${name} was lost`);
      return leaseView(name, row);
    },
  });
  routes.add('DELETE /v1/leases/:name', {
    summary: 'Release a lease',
    role: 'operator',
    params: NameParameters,
    querystring: ReleaseQuery,
    async handle(request) {
      const { name } = request.params as { name: string };
      const wanted = (request.query as { token: number }).token;
      const host = context.host();
      const { changed } = await host.propose({ type: 'lease.release', name, token: wanted, ...originOf(request) });
      return { name, released: changed };
    },
  });
}

function leaseView(name: string, { holder, token: own, ttlMs, grantedMs, renewedMs }: LeaseRow): Lease {
  return { name, holder, token: own, ttlMs, since: grantedMs, renewed: renewedMs };
}
