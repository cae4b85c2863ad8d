/** The Docker provider against an engine API on a Unix socket: events, stop signals, and engines that fail. */
import { describe, expect, it, onTestFinished } from 'vitest';
import { rounds, waitFor } from '@flotilla/shared/testing';
import type { Update } from '../providers/provider.ts';
import { DockerProvider } from './provider.ts';
import { container, endpointsIn } from './testing/containers.ts';
import { EngineServer } from './testing/engine-server.ts';

/** So long that only an event can cause an update. */
const NO_POLLING = { requestTimeoutMs: 30_000, periodMs: 600_000, retryMs: 10 };
const POLLING = { ...NO_POLLING, periodMs: 100 };
const [A, B] = [container(2), container(3)];
const [A_READY, A_DRAINING, B_READY] = ['172.18.0.2:80 ready', '172.18.0.2:80 terminating', '172.18.0.3:80 ready'];

/** Starts an engine that has the container A, and a provider for it. */
async function watched(prepare: (engine: EngineServer) => void = () => undefined, timing = NO_POLLING) {
  const engine = new EngineServer();
  engine.put(A, 'start');
  prepare(engine);
  await engine.start();
  const provider = new DockerProvider({ socketPath: engine.socketPath, hostAddress: null, timing });
  const stop = new AbortController();
  const updates: Update[] = [];
  const watching = (async () => {
    for await (const update of provider.watch(stop.signal)) updates.push(update);
  })();
  onTestFinished(async () => {
    stop.abort();
    await watching;
    await waitFor('the subscription to end', () => engine.streams.size === 0);
    await engine.dispose();
  });
  const history = () =>
    updates.flatMap((update) => (update.type === 'complete' ? [endpointsIn(update.resources)] : []));
  const until = (check: () => void) => waitFor('an update', () => check() ?? true, { timeoutMs: 20_000 });
  return {
    engine,
    history,
    expectEndpoints: (...expected: string[]) =>
      until(() => expect([updates.at(-1)?.type, history().at(-1)]).toEqual(['complete', expected])),
    expectError: (text: string, needsOperator = false) =>
      until(() =>
        expect(updates.at(-1)).toEqual({ type: 'error', message: expect.stringContaining(text), needsOperator }),
      ),
  };
}

describe('the Docker provider', () => {
  it.each([
    [{ oldest: 12, newest: 41 }, 41],
    [{ oldest: 44, newest: 52 }, 44],
    [{ oldest: 60, newest: 100 }, 60],
  ])('negotiates with an engine of API versions %j and subscribes before it lists', async (versions, minor) => {
    const { engine, expectEndpoints } = await watched((server) => (server.versions = versions));
    await expectEndpoints(A_READY);
    expect(engine.requests.slice(0, 2)).toEqual(['/version', `/v1.${minor}/events`]);
  });

  it('reports a container that starts while the list is in transit', async () => {
    const { expectEndpoints } = await watched((engine) => {
      engine.onList = () => {
        engine.onList = () => undefined;
        engine.put(B, 'start');
      };
    });
    await expectEndpoints(A_READY, B_READY);
  });

  it('tracks health, pauses, networks and the exit of a container', async () => {
    const { engine, expectEndpoints } = await watched();
    await expectEndpoints(A_READY);
    for (const [action, change, expected] of [
      ['health_status: unhealthy', { Status: 'Up 1 second (unhealthy)' }, []],
      ['health_status: healthy', { Status: 'Up 1 second (healthy)' }, [A_READY]],
      ['pause', { State: 'paused' }, []],
      ['unpause', {}, [A_READY]],
      ['connect', { NetworkSettings: B.NetworkSettings! }, [B_READY]],
      ['die', { State: 'restarting' }, []],
    ] as const) {
      engine.put({ ...A, ...change }, action);
      await expectEndpoints(...expected);
    }
  });

  it.each([
    ['', '15', A_DRAINING],
    ['', '9', A_DRAINING],
    ['', '1', A_READY],
    ['', '3', A_READY],
    ['SIGQUIT', '3', A_DRAINING],
    ['winch', '28', A_DRAINING],
    ['SIGRTMIN+3', '37', A_DRAINING],
  ])('with the stop signal "%s" and after signal %s, reports %s', async (stopSignal, signal, expected) => {
    const { engine, expectEndpoints } = await watched((server) => (server.stopSignal = stopSignal));
    await expectEndpoints(A_READY);
    engine.put(A, 'kill', { signal });
    engine.put(B, 'start');
    await expectEndpoints(expected, B_READY);
  });

  it('drains without waiting for the engine to respond', async () => {
    const { engine, expectEndpoints } = await watched();
    await expectEndpoints(A_READY);
    engine.hanging = /./;
    engine.put(A, 'kill', { signal: '15' });
    await expectEndpoints(A_DRAINING);
  });

  it('drains a container that was told to stop before the node started, until it restarts', async () => {
    const { engine, expectEndpoints } = await watched((server) => server.put(A, 'kill', { signal: '15' }));
    await expectEndpoints(A_DRAINING);
    engine.put(A, 'start');
    await expectEndpoints(A_READY);
  });

  it('removes nothing while the engine restarts, and notices restarts of containers without their events', async () => {
    const { engine, history, expectEndpoints, expectError } = await watched();
    engine.put(A, 'kill', { signal: '15' });
    await expectEndpoints(A_DRAINING);
    await engine.stop();
    await expectError('ENOENT');
    engine.put(A, 'start');
    await engine.stop();
    await engine.start();
    await expectEndpoints(A_READY);
    expect(history()).not.toContainEqual([]);
  });

  it.each<[string, Partial<EngineServer>, string]>([
    ['responds to nothing', { hanging: /./ }, 'did not respond'],
    ['does not accept the subscription', { hanging: /events/ }, 'did not respond'],
    ['does not list', { hanging: /containers\/json/ }, 'did not respond'],
    ['refuses to list', { listing: { status: 403, body: 'denied' } }, 'returned 403: denied'],
    ['lists null', { listing: { status: 200, body: 'null' } }, 'did not return a list'],
  ])('reports an engine that %s, and removes nothing', async (_, fault, text) => {
    const { engine, history, expectEndpoints, expectError } = await watched(undefined, {
      ...POLLING,
      requestTimeoutMs: 200,
    });
    await expectEndpoints(A_READY);
    Object.assign(engine, fault);
    await expectError(text);
    Object.assign(engine, { hanging: null, listing: null });
    await expectEndpoints(A_READY);
    expect(history()).not.toContainEqual([]);
  });

  it('refuses Podman and reports none of its containers', async () => {
    const { history, expectError } = await watched((engine) => (engine.component = 'Podman Engine'));
    await expectError('Podman, which is not supported', true);
    expect(history()).toEqual([]);
  });

  it('receives the events that a hung stream has lost', async () => {
    const { engine, expectEndpoints } = await watched(undefined, POLLING);
    await expectEndpoints(A_READY);
    engine.streams.clear();
    engine.put(A, 'kill', { signal: '15' });
    await expectEndpoints(A_DRAINING);
  });

  it('subscribes again after an endless event', async () => {
    const { engine, expectEndpoints } = await watched();
    await expectEndpoints(A_READY);
    for (const stream of engine.streams) stream.write('x'.repeat(5 * 1024 * 1024));
    engine.streams.clear();
    engine.put(B, 'start');
    await expectEndpoints(A_READY, B_READY);
  });

  it('reports all containers although one cannot be inspected', async () => {
    const { expectEndpoints } = await watched((engine) => {
      engine.hanging = /id2/;
      engine.put(B, 'start');
    });
    await expectEndpoints(A_READY, B_READY);
  });

  it('uses the address of the container whose network another one shares', async () => {
    const { expectEndpoints } = await watched((engine) => {
      const shared = { HostConfig: { NetworkMode: 'container:id3' }, NetworkSettings: null, Ports: null };
      engine.containers = [{ ...B, Labels: null }, container(2, { port: '80' }, shared)];
    });
    await expectEndpoints(B_READY);
  });

  it('combines a burst of starts into few listings', async () => {
    const { engine, history, expectEndpoints } = await watched();
    await expectEndpoints(A_READY);
    const count = rounds(200, 5_000);
    for (let number = 3; number <= count + 1; number++) engine.put(container(number), 'start');
    await waitFor('all containers', () => history().at(-1)?.length === count);
    expect(engine.requests.filter((path) => path.endsWith('containers/json')).length).toBeLessThan(count / 10);
  });
});
