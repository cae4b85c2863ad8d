/**
 * Explains the path of a request: its DNS name, virtual address, route, pool and backend.
 * @dependsOn blocks, configuration, health, sessions, sites, steering
 */
import type { Feature } from '../../node/feature.ts';
import { blockOf } from '../blocks/index.ts';
import { explainSite } from '../sites/index.ts';
import { explainLocally } from './explain.ts';
import { explainRoutes } from './routes.ts';

export const explain: Feature = ({ api, links, gate }) => ({
  routes: (app) =>
    explainRoutes(app, {
      ...api,
      async explain(request) {
        const { member } = gate;
        const explanation = explainLocally(links, member, request);
        const site = member && (await explainSite(member, explanation.resolvedBy?.name ?? '', request.clientIp));
        const isKernel = member?.host.state.listeners.get(request.listener)?.engine === 'kernel';
        const block = member === null || isKernel ? null : blockOf(member, request.clientIp);
        return { ...explanation, ...(site && { site }), ...(block && { block }) };
      },
    }),
});
