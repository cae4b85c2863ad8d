/**
 * Lets an operator hold the feature level during an upgrade, so that nodes can return to the previous version.
 * @dependsOn locks
 */
import { HOLDABLE_VERSIONS } from '@flotilla/shared';
import { closed, oneOf } from '@flotilla/shared/schema';
import { originOf } from '../../api/exchange.ts';
import { routeGroup } from '../../api/route.ts';
import type { Feature } from '../../node/feature.ts';
import { findingOf } from '../../node/finding.ts';
import { holdWarning, settingWarning, upgradeView } from './hold.ts';
import { finishUpgrade, holdUpgrade, renewHold } from './operations.ts';

export { announcedRelease } from './hold.ts';

const HoldBody = closed({
  version: oneOf([...HOLDABLE_VERSIONS.keys()], 'The version to which nodes must be able to return.'),
});

export const upgrades: Feature = ({ api, settings, log }) => ({
  clusterFindings(state) {
    const [held, unheld] = [holdWarning(state, settings), settingWarning(state, settings)];
    return [
      ...findingOf(held === null ? [] : [held], { code: 'upgrade-held', subject: 'cluster' }),
      ...findingOf(unheld === null ? [] : [unheld], { code: 'node-warning', subject: 'holdUpgrade' }),
    ];
  },
  attach({ host }) {
    let logged: string | null = null;
    const maintainHold = (): Promise<void> => {
      const text = settingWarning(host.state, settings) ?? holdWarning(host.state, settings);
      if (text !== null && text !== logged) log.warn({}, text);
      logged = text;
      return renewHold(host, settings);
    };
    return { nodeTasks: [maintainHold] };
  },
  routes(app) {
    const routes = routeGroup(app, api, 'cluster');
    routes.read('GET /v1/upgrade', {
      summary: 'Get the feature level and its hold',
      handle: (host) => upgradeView(host.state, settings),
    });
    routes.add('POST /v1/upgrade/hold', {
      summary: 'Hold the feature level; 409 if it has risen',
      role: 'operator',
      body: HoldBody,
      async handle(request) {
        await holdUpgrade(api.host(), settings, (request.body as { version: string }).version, originOf(request));
        return upgradeView(api.host().state, settings);
      },
    });
    routes.add('POST /v1/upgrade/finish', {
      summary: 'End the hold and raise the feature level',
      role: 'operator',
      async handle(request) {
        await finishUpgrade(api.host(), settings, originOf(request));
        return upgradeView(api.host().state, settings);
      },
    });
  },
});
