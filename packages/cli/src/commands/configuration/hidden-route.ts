/** Checks that a route that `flotilla route` has written takes effect, if the cluster cannot place routes yet. */
import { effectivePosition, errorText, EXIT, hidesRoute, LEVEL_OF, oneLine, type RouteConfig } from '@flotilla/shared';
import { type ApiClient, LOCAL_READ } from '../../client/index.ts';
import { colors, remark, warn } from '../../output/index.ts';

interface WrittenRoute {
  readonly listener: string;
  readonly name: string;
  readonly isNew: boolean;
}

const keyOf = ({ name, match }: RouteConfig): string | null => name ?? match.host ?? match.sni;

/** Sets the exit code if the route is hidden. An upgraded node refuses such a route, but an older one appends it. */
export async function reportHiddenRoute(client: ApiClient, written: WrittenRoute): Promise<void> {
  try {
    const problem = await findProblem(client, written);
    if (problem === null) return;
    remark(`${colors.red('flotilla:')} ${oneLine(problem)}`);
    process.exitCode ||= EXIT.failure;
  } catch (error) {
    // The change is already applied, so a failed query must not fail the command.
    warn(oneLine(`cannot check the position of the route: ${errorText(error)}`));
  }
}

async function findProblem(client: ApiClient, { listener, name, isNew }: WrittenRoute): Promise<string | null> {
  const { items: members } = await client.get('GET /v1/members', { query: LOCAL_READ });
  if (members.every(({ featureLevel }) => featureLevel >= LEVEL_OF.routePlacement)) return null;
  const { routes } = await client.get('GET /v1/listeners/:name', { params: { name: listener } });
  const own = routes.find((route) => keyOf(route) === name);
  if (own === undefined) return null;
  const earlier = routes.slice(0, routes.indexOf(own));
  // An existing rule for all hosts may be behind some sites on purpose.
  const at = isNew ? effectivePosition(earlier, own) : earlier.findIndex((route) => hidesRoute(route, own));
  const hider = earlier[at];
  if (hider === undefined) return null;
  const key = keyOf(hider);
  const isAddressable = key !== null && routes.filter((route) => keyOf(route) === key).length === 1;
  const remedy = isAddressable
    ? `Repeat the command with --before ${key}`
    : 'Put it ahead of that route in the whole configuration';
  return `route ${name} is stored after routes[${at}], which takes its requests. ${remedy}.`;
}
