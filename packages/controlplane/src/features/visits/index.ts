/**
 * The nodes connect to each other's virtual addresses as visitors do, because only another machine can see that a
 * firewall or the network keeps clients away. No backend gets a request. The holder of an address judges the results.
 * @dependsOn locks, notifications, steering
 */
import type { ApiResponse } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import Type from 'typebox';
import { callerOf, idParameter } from '../../api/exchange.ts';
import { routeGroup } from '../../api/route.ts';
import type { Feature } from '../../node/feature.ts';
import { whileConfigured } from '../../node/while-configured.ts';
import { singleAddresses } from '../steering/state/index.ts';
import type { Visits } from './visits.ts';

const STANDBYS_TIMEOUT_MS = 6_000;

export const visits: Feature = (node) => {
  let attached: Visits | undefined;
  node.publisher.subscribe({ onArrival: (arrival) => attached?.holder.noteArrival(arrival, performance.now()) });
  return {
    routes: (app) =>
      routeGroup(app, node.api, 'steering').add('POST /v1/steering/standbys', {
        summary:
          "Internal: visit the standbys of a node's virtual addresses, and make those with a closed port the last choice",
        role: 'operator',
        body: closed({ node: Type.Optional(idParameter) }),
        async handle(request) {
          const body = request.body as { node?: string };
          if (body.node === undefined || body.node === node.api.nodeId)
            return { items: (await attached?.checkStandbys()) ?? [] };
          const call = {
            path: '/v1/steering/standbys',
            caller: callerOf(request),
            body,
            timeoutMs: STANDBYS_TIMEOUT_MS,
          };
          return (await node.api.callMember(body.node, {
            ...call,
            method: 'POST',
          })) as ApiResponse<'POST /v1/steering/standbys'>;
        },
      }),
    attach: (member) =>
      whileConfigured(member, {
        when: (state) => attached?.hasAddresses === true || singleAddresses(state).length > 0,
        load: () => import('./visits.ts'),
        start(code) {
          const created = (attached = new code.Visits(node, member));
          return {
            onRouting: (snapshot, removed) => created.targets.update(snapshot, removed),
            onNodeRound: () => created.onRound(),
            findings: () => created.findings(),
            close() {
              created.close();
              attached = undefined;
            },
          };
        },
      }),
  };
};
