/** Tests that receive windows follow distance, the consumer's speed and the memory budget. */
import { once } from 'node:events';
import { waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import { MemoryBudget } from '../base/memory-budget.ts';
import { startDistantLink } from '../testing/distant-link.ts';
import { startProxy } from '../testing/http-fixture.ts';
import { Http2Backend, type Http2Handler, http2Client } from '../testing/http2-peers.ts';
import { writeEndlessly } from '../testing/stream-isolation.ts';
import { STREAM_WINDOW_BYTES, STREAM_WINDOW_MAX_BYTES } from './limits.ts';
import { WindowTuner } from './window-tuner.ts';

const STEP_BYTES = 65_536;

/** Returns a function that consumes 200 steps at the given interval and returns the resulting window. */
function consumer(memory: MemoryBudget, roundTripMs = 100, growthLeftBytes = Infinity): (everyMs: number) => number {
  const othersBytes = memory.reservedBytes;
  let nowMs = 0;
  let windowBytes = STREAM_WINDOW_BYTES;
  const tuner = new WindowTuner({ memory, roundTripMs, growthLeftBytes, nowMs: () => nowMs });
  return (everyMs) => {
    for (let step = 0; step < 200; step++, nowMs += everyMs) windowBytes += tuner.credit(STEP_BYTES) - STEP_BYTES;
    expect(memory.reservedBytes - othersBytes).toBe(windowBytes - STREAM_WINDOW_BYTES);
    return windowBytes;
  };
}

test('grows a window for a fast consumer, and shrinks it for a slow one and under memory pressure', () => {
  const memory = new MemoryBudget();
  const consume = consumer(memory);
  expect(consume(1)).toBe(STREAM_WINDOW_MAX_BYTES);
  expect(consume(500)).toBe(STREAM_WINDOW_BYTES);
  expect(consume(1)).toBe(STREAM_WINDOW_MAX_BYTES);
  memory.pressure = 'uncompressed';
  expect(consume(1)).toBe(STREAM_WINDOW_BYTES);
});

test('limits a window by the round-trip time, the memory budget and the allowance of its connection', () => {
  for (const roundTripMs of [0, 0.5]) expect(consumer(new MemoryBudget(), roundTripMs)(0)).toBe(STREAM_WINDOW_BYTES);
  expect(consumer(new MemoryBudget(1e6))(1)).toBeLessThanOrEqual(STREAM_WINDOW_BYTES + 1e6);
  expect(consumer(new MemoryBudget(), 100, 1e6)(1)).toBe(STREAM_WINDOW_BYTES + 1e6);
});

test('leaves memory for later streams and other uses if streams go idle with grown windows', () => {
  const memory = new MemoryBudget(24e6);
  const windows = Array.from({ length: 100 }, () => consumer(memory)(1));
  expect(windows[4]).toBeGreaterThan(1e6);
  expect(memory.tryReserve(12e6)).toBe(true);
});

async function startDistant(side: string, handler: Http2Handler) {
  const backend = await Http2Backend.start(handler);
  onTestFinished(() => backend.close());
  const distant = async (port: number): Promise<number> => {
    const link = await startDistantLink(port, 50);
    onTestFinished(() => link[Symbol.dispose]());
    return link.port;
  };
  const memory = new MemoryBudget();
  const options = { upstream: { protocol: 'h2c' }, overrides: { memory } } as const;
  const { port } = await startProxy([side === 'backend' ? await distant(backend.port) : backend.port], options);
  const session = await http2Client(side === 'client' ? await distant(port) : port);
  onTestFinished(() => session.destroy());
  return { backend, memory, session };
}

test.each(['client', 'backend'])(
  'grows the window of a distant %s, and releases it after a disconnect',
  async (side) => {
    const { memory, session } = await startDistant(side, (stream) => {
      stream.resume().respond();
      if (side === 'backend') writeEndlessly(stream);
    });
    const stream = session.request({ ':method': 'POST' }).on('error', () => {});
    if (side === 'client') writeEndlessly(stream);
    stream.resume();
    await waitFor('the window to grow', () => memory.reservedBytes > 2 * STREAM_WINDOW_BYTES);
    session.destroy();
    await waitFor('the window to be released', () => memory.reservedBytes === 0);
  },
);

test.each(['reads it', 'leaves'])('counts a completely received response until its client %s', async (ending) => {
  const sent = Promise.withResolvers<void>();
  const { backend, memory, session } = await startDistant('backend', (stream) => {
    stream.respond();
    stream.on('close', sent.resolve).end(Buffer.alloc(300_000));
  });
  await new Promise((resolve) => session.settings({ initialWindowSize: 0 }, resolve));
  const stream = session.request().on('error', () => {});
  await sent.promise;
  await new Promise((resolve) => backend.sessions[0]!.ping(resolve));
  expect(memory.reservedBytes).toBeGreaterThan(0);
  if (ending === 'leaves') session.destroy();
  else {
    session.settings({ initialWindowSize: 65_535 });
    await once(stream.resume(), 'end');
  }
  await waitFor('the window to be released', () => memory.reservedBytes === 0);
});
