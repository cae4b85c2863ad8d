/** Lists the current problems of the cluster. It has no replicated state, and needs no quorum. */
import { type Problem, problemId } from '@flotilla/shared';
import { NoQuery } from '../../api/exchange.ts';
import { addRoute } from '../../api/route.ts';
import type { Feature } from '../../node/feature.ts';

export interface ProblemList {
  /** The worst come first. */
  readonly items: readonly Problem[];
  /** If false, a problem that is not listed may still exist. */
  readonly isComplete: boolean;
}

declare module '../../node/member-hooks.ts' {
  interface MemberServices {
    problems: { list(): ProblemList };
  }
}

export const problems: Feature = ({ gate, status }) => ({
  attach(member) {
    const since = new Date().toISOString();
    const problem = (code: 'no-quorum' | 'node-down', subject: string, summary: string): Problem => ({
      id: problemId(code, subject),
      code,
      severity: code === 'no-quorum' ? 'critical' : 'warning',
      subject,
      since,
      summary,
      effect: code === 'no-quorum' ? 'Changes are refused.' : 'The other nodes handle the traffic.',
      next: 'flotilla status',
      causeId: null,
    });
    member.provide('problems', {
      list: () => ({
        items: [
          ...(member.host.status().quorum ? [] : [problem('no-quorum', 'cluster', 'The cluster has no quorum.')]),
          ...status.members().flatMap(({ id, alive }) => (alive ? [] : [problem('node-down', id, `${id} is down.`)])),
        ],
        isComplete: member.opened,
      }),
    });
    return {};
  },
  routes(app) {
    addRoute(
      app,
      'GET /v1/problems',
      {
        config: { role: 'viewer' },
        schema: { tags: ['cluster'], summary: 'List the current problems', querystring: NoQuery },
      },
      async () => ({
        ...(gate.member?.service('problems').list() ?? { items: [], isComplete: false }),
        omittedCount: 0,
        nodes: [],
      }),
    );
  },
});
