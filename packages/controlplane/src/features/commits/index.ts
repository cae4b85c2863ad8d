/**
 * Stores one Git commit for the command of 0.9.0, which would otherwise rewrite the first line of a committed file.
 * Neither the nodes nor the current command use it.
 */
import type { AppliedCommit } from '@flotilla/shared';
import { routeGroup } from '../../api/route.ts';
import type { Feature } from '../../node/feature.ts';
import { APPLIED_KEY, AppliedCommitInput } from './state/index.ts';

export const commits: Feature = ({ api }) => ({
  routes(app) {
    const routes = routeGroup(app, api, 'configuration');
    routes.read('GET /v1/applied-commit', {
      summary: 'Get the Git commit that was applied last',
      handle: ({ state }) => ({ commit: state.commits.get(APPLIED_KEY) ?? null }),
    });
    routes.add('PUT /v1/applied-commit', {
      summary: 'Record the Git commit that was applied last',
      body: AppliedCommitInput,
      async handle(request) {
        const commit = request.body as AppliedCommit;
        await api.host().propose({ type: 'commit.record', commit });
        return { commit };
      },
    });
  },
});
