/**
 * Remembers the Git commit that `flotilla apply` applied last. Other files record their revision in their first line,
 * but a pipeline discards its checkout, so the next commit would mistake the previous one for the change of another user.
 * @dependsOn configuration
 */
import { type AppliedCommit, LEVEL_OF } from '@flotilla/shared';
import { fresh, NoQuery, ReadQuery } from '../../api/exchange.ts';
import { addRoute } from '../../api/route.ts';
import type { Feature } from '../../node/feature.ts';
import { needLevel } from '../configuration/index.ts';
import { APPLIED_KEY, AppliedCommitInput } from './state/index.ts';

const tags = ['configuration'];

export const commits: Feature = ({ api }) => ({
  routes(app) {
    addRoute(
      app,
      'GET /v1/applied-commit',
      {
        config: { role: 'viewer' },
        schema: { tags, summary: 'Get the Git commit that was applied last', querystring: ReadQuery },
      },
      async (request, reply) => ({ commit: (await fresh(api, request, reply)).state.commits.get(APPLIED_KEY) ?? null }),
    );
    addRoute(
      app,
      'PUT /v1/applied-commit',
      {
        config: { role: 'admin' },
        schema: {
          tags,
          summary: 'Record the Git commit that was applied last',
          querystring: NoQuery,
          body: AppliedCommitInput,
        },
      },
      async (request) => {
        const commit = request.body as AppliedCommit;
        await needLevel(api.host(), LEVEL_OF.commitRecords, 'records of commits');
        await api.host().propose({ type: 'commit.record', commit });
        return { commit };
      },
    );
  },
});
