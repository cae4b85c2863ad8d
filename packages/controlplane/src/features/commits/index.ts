/**
 * Remembers the Git commit that `flotilla apply` applied last. Other files record their revision in their first line,
 * but a pipeline discards its checkout, so the next commit would mistake the previous one for the change of another user.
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
