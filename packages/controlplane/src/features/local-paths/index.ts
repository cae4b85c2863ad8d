/**
 * Refuses roots of files and Unix sockets that the node settings do not allow, and reports those that a node cannot use.
 * @dependsOn configuration, steering
 */
import { resolve } from 'node:path';
import { errorText } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import Type from 'typebox';
import { callerOf, type WriteParameters } from '../../api/exchange.ts';
import { routeGroup } from '../../api/route.ts';
import type { Feature } from '../../node/feature.ts';
import { type Allowed, checkPaths } from './check-members.ts';
import { PathInspector, type PathReport } from './inspect.ts';
import { Lacks } from './lacks.ts';
import { unusableRoots } from './new-roots.ts';
import { configuredPaths, type LocalPath } from './references.ts';

const RootQuery = closed({
  root: Type.Optional(Type.String({ description: 'A root to check instead of the configured paths.' })),
});

export const localPaths: Feature = ({ api, settings }) => {
  const { nodeId: node, witness = false, fileRoots = [], socketDirs = [] } = settings;
  const allowed: Allowed = { node, witness, fileRoots: [...fileRoots], socketDirs: [...socketDirs] };
  const inspector = new PathInspector(allowed);
  const inspect = () => inspector.inspect([...configuredPaths(api.host().state).values()]);
  return {
    routes(app) {
      const routes = routeGroup(app, api, 'node');
      routes.add('GET /v1/local-paths', {
        role: 'viewer',
        summary: 'List the directories that this node allows',
        handle: () => allowed,
      });
      routes.add('GET /v1/local-paths/check/own', {
        role: 'viewer',
        summary: 'Check the roots and sockets on this node',
        querystring: RootQuery,
        async handle(request) {
          const { root } = request.query as { root?: string };
          if (root === undefined) return { items: await inspect() };
          return { items: await inspector.inspect([{ setting: 'fileRoots', path: resolve('/', root) }]) };
        },
      });
      routes.add('GET /v1/local-paths/check', {
        role: 'viewer',
        summary: 'Check the roots and sockets on all live nodes',
        async handle(request) {
          const { state } = api.host();
          if (configuredPaths(state).size === 0) return { items: [] };
          const call = { method: 'GET', path: '/v1/local-paths/check/own', caller: callerOf(request) } as const;
          const others = state.members
            .sortedKeys()
            .filter((id) => id !== node && state.members.get(id)?.alive === true);
          const reportsOf = (id: string): Promise<PathReport[]> =>
            api.callMember(id, call).then(
              (response) => (response as { items: PathReport[] }).items,
              (error: unknown) => [
                { node: id, path: '', problem: 'unchecked', message: `cannot check its paths: ${errorText(error)}` },
              ],
            );
          return { items: (await Promise.all([inspect(), ...others.map(reportsOf)])).flat() };
        },
      });
    },
    attach(member) {
      let needed: readonly LocalPath[] | null = null;
      const lacks = new Lacks(async () => {
        needed ??= [...configuredPaths(member.host.state, { inService: true }).values()];
        return needed.length === 0 ? [] : inspector.inspect(needed);
      });
      return {
        onRouting: () => (needed = null),
        onChange: ({ config }) => (needed = config ? null : needed),
        onNodeRound() {
          if (member.opened && !witness) void lacks.check();
          member.service('steering').handicaps.lackingCount = lacks.count;
        },
        findings: () => lacks.findings(node),
      };
    },
    async checkChange(request, draft) {
      const warnings = await checkPaths(api, allowed, request, draft);
      // Only a dry run returns warnings, so a write never waits for a disk.
      if ((request.query as WriteParameters).dryRun !== true) return warnings;
      return [...warnings, ...(await unusableRoots(api, inspector, request, draft))];
    },
  };
};
