/** What docs/health-checks.md and the health feature's README promise, computed from the injected faults. */
import { type Backend, type ModelNode, passes, POOL, type Server, type World } from './world.ts';

type Decision = 'up' | 'down' | 'undecided';

const EJECTION_MAX_MS = 300_000;

/** The model does not predict when ejections and hold-downs start and end, so it reads them from the node. */
export function penalty({ control }: ModelNode, { id }: Backend): 'ejected' | 'held' | null {
  const { verdicts, meta } = control.machine.state;
  const row = verdicts.get(`${POOL}/${id}`);
  if (row?.verdict === 'ejected') return 'ejected';
  return (row?.holdUntilMs ?? 0) > meta.logTimeMs ? 'held' : null;
}

/** Whether a node has ejected a backend for itself. That is accepted only after its own requests have failed. */
export function ejectsAlone({ control, failedMs }: ModelNode, { id, server }: Backend): boolean {
  const isEjected = control.publisher.overlay.down.some((each) => each.id === id && each.isEjected === true);
  return isEjected && Date.now() - (failedMs.get(server) ?? 0) < EJECTION_MAX_MS + 1_000;
}

export function observersOf(world: World): readonly ModelNode[] {
  return world.majority.filter(({ isServing }) => isServing);
}

/** The nodes with a stored result. The model does not predict the choice of observers, but observers.ts checks it. */
export function reportersOf({ config, log, nodes }: World, server: Server): ModelNode[] {
  const backend = config.backends.find((each) => each.server === server);
  const results = log.state.observations.get(`${POOL}/${backend?.id}`) ?? [];
  return nodes.filter(({ id }) => results.some(({ node }) => node === id));
}

/** Whether a node alone sees most backends down. If faults overlap, the result can depend on their order. */
export function isolation(world: World, node: ModelNode): 'yes' | 'no' | 'maybe' {
  const others = observersOf(world).filter((other) => other !== node);
  const { backends } = world.config;
  const disputed = backends.filter(({ server }) => !passes(node, server) && others.some((n) => passes(n, server)));
  if (disputed.length < 2) return 'no';
  const isAlone = backends.every(({ server }) => others.every((other) => !server.cutFrom.has(other)));
  return isAlone && disputed.length * 2 > backends.length ? 'yes' : 'maybe';
}

/** The decisions that may apply to a node after a quiet period. */
export function decisions(world: World, node: ModelNode, server: Server): Decision[] {
  if (node.config.path === null) return ['up'];
  if (!world.majority.includes(node)) return ['undecided'];
  let electorates: ModelNode[][] = [world.hasObserverSets ? reportersOf(world, server) : []];
  for (const observer of world.hasObserverSets ? [] : observersOf(world)) {
    const isolated = isolation(world, observer);
    const including = isolated === 'yes' ? [] : electorates.map((voters) => [...voters, observer]);
    electorates = isolated === 'no' ? including : [...electorates, ...including];
  }
  return electorates.map((voters) => {
    const up = voters.filter((voter) => passes(voter, server)).length;
    const down = voters.length - up;
    if (world.setup.observers === 'any' && down > 0) return 'down';
    if (world.setup.observers === 'all' && up > 0) return 'up';
    return up === down ? 'undecided' : up > down ? 'up' : 'down';
  });
}

/** The backends that a node may try, those that may respond, and whether one of them must respond. */
export function expectation(world: World, node: ModelNode) {
  const [mayTry, mayRespond] = [new Set<string>(), new Set<string>()];
  let mustRespond = false;
  for (const backend of node.config.backends) {
    const { id, server, state } = backend;
    if (state === 'maintenance') continue;
    const isHealthy = passes(node, server);
    const usable = decisions(world, node, server).map((each) => (each === 'undecided' ? isHealthy : each === 'up'));
    if (usable.includes(true)) mayTry.add(id);
    if (usable.includes(true) && isHealthy) mayRespond.add(id);
    mustRespond ||= isHealthy && !usable.includes(false);
  }
  return { mayTry, mayRespond, mustRespond };
}
