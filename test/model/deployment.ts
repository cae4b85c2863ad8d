/** Deploys to two backends in turn, as a script for HAProxy would, and checks every request on every node. */
import { type Backend, POOL, type World } from './world.ts';

/** More restarts of each backend than the hold-down tolerates. */
const ROUNDS_COUNT = 5;
/** The longest time that a change needs to reach all proxy threads. */
const PROPAGATION_MS = 40;

export const DEPLOYMENT_SITUATIONS = [
  'a backend is enabled too early',
  'a backend is enabled while it is down',
] as const;

export async function playDeployment(world: World, count: (name: string) => void): Promise<void> {
  const { random, time } = world;
  const backends = world.config.backends.slice(0, 2);
  let clientsCount = 0;
  let tickMs = 0;
  const sendRequests = (): void => {
    for (const node of world.serving) {
      const number = ++clientsCount;
      const client = { name: `client${number}`, clientIp: `10.0.${(number >> 8) % 256}.${number % 256}`, cookie: '' };
      const { backend, attempts } = world.request(node, random.pick(node.threads), client);
      if (backend === null) throw new Error(`a request to ${node.id} failed during a deployment`);
      const unready = backends.find(({ id, server }) => attempts.includes(id) && server.state !== 'healthy');
      if (unready !== undefined) throw new Error(`${node.id} used ${unready.id} before it was ready`);
    }
  };
  // Requests are densest right after a step of the script, because the nodes then disagree.
  const run = async (durationMs: number): Promise<void> => {
    for (let elapsedMs = 0, stepMs = 1; elapsedMs < durationMs; elapsedMs += stepMs) {
      stepMs = Math.min(stepMs * 2, 1_000);
      await time.advance(stepMs);
      sendRequests();
      if (time.nowMs - tickMs < 1_000) continue;
      tickMs = time.nowMs;
      world.tick();
    }
  };
  const setState = ({ id }: Backend, state: Backend['state']): void =>
    world.configure({
      ...world.config,
      backends: backends.map((each) => (each.id === id ? { ...each, state } : each)),
    });
  world.configure({ ...world.config, backends });
  await time.advance(1_000);
  for (const backend of Array.from({ length: ROUNDS_COUNT }, () => backends).flat()) {
    setState(backend, 'maintenance');
    await run(PROPAGATION_MS);
    backend.server.state = random.pick(['dead', 'hung', 'demoted'] as const);
    await run(random.pick([200, 3_000, 3_000]));
    if (world.log.verdict(`${POOL}/${backend.id}`) === 'down') count('a backend is enabled while it is down');
    setState(backend, 'enabled');
    const isEarly = random.chance(0.3);
    if (isEarly) count('a backend is enabled too early');
    if (isEarly) await run(500);
    const detectionMs = backend.server.state === 'hung' ? 1_500 : 500;
    backend.server.state = 'healthy';
    if (isEarly) await run(detectionMs);
  }
}
