/** Tests the node's timer with a manual clock. */
import { expect, test } from 'vitest';
import { EMPTY_CONF } from '../core/types.ts';
import { MemoryDisk, MemoryStorage } from '../testing/memory-storage.ts';
import { MemoryNetwork, MemoryTransport } from '../testing/memory-transport.ts';
import { RecordingMachine } from '../testing/recording-machine.ts';
import type { Clock } from './ports.ts';
import { RaftNode } from './raft-node.ts';
import { stallLogLevel, Ticker } from './ticker.ts';

class ManualClock implements Clock {
  #nowMs = 0;
  timers: { readonly atMs: number; readonly run: () => void }[] = [];
  immediates: (() => void)[] = [];

  nowMs(): number {
    return this.#nowMs;
  }

  wallMs(): number {
    return this.#nowMs;
  }

  setTimer(atMs: number, run: () => void): { cancel(): void } {
    const timer = { atMs, run };
    this.timers.push(timer);
    return { cancel: () => void this.timers.splice(this.timers.indexOf(timer), 1) };
  }

  immediate(run: () => void): void {
    this.immediates.push(run);
  }

  /** Sets the time and fires the due timers. Their immediates run on the next call to `turn`. */
  fire(nowMs: number): void {
    this.#nowMs = nowMs;
    const due = this.timers.filter(({ atMs }) => atMs <= nowMs);
    this.timers = this.timers.filter(({ atMs }) => atMs > nowMs);
    for (const { run } of due) run();
  }

  turn(): void {
    for (const run of this.immediates.splice(0)) run();
  }

  /** Fires each timer on time, and returns how many fired. */
  runUntil(endMs: number): number {
    let count = 0;
    for (let next = this.timers[0]; next !== undefined && next.atMs <= endMs; next = this.timers[0], count++) {
      this.fire(next.atMs);
      this.turn();
    }
    this.#nowMs = endMs;
    return count;
  }

  /** Sets the time without firing timers, like a blocked event loop. */
  block(untilMs: number): void {
    this.#nowMs = untilMs;
  }
}

function setUp(idleUntilMs = () => -Infinity): { clock: ManualClock; ticker: Ticker; events: string[] } {
  const clock = new ManualClock();
  const events: string[] = [];
  const ticker = new Ticker(clock, 100, {
    onStall: (gapMs) => events.push(`stall ${gapMs}`),
    onTime: () => events.push(`time ${clock.nowMs()}`),
    idleUntilMs,
    onHousekeeping: () => events.push('housekeeping'),
  });
  ticker.start();
  return { clock, ticker, events };
}

test('keeps at most one timer pending', () => {
  const { clock, ticker } = setUp();
  for (const atMs of [500, 7, 300, 3, 9]) {
    ticker.wakeAt(atMs);
    expect(clock.timers).toHaveLength(1);
  }
  expect(clock.timers[0]?.atMs).toBe(3);
});

test('reports a due wake-up once, after I/O has been processed', () => {
  const { clock, ticker, events } = setUp();
  ticker.wakeAt(10);
  clock.fire(10);
  expect(events).toEqual([]);
  clock.turn();
  expect(events).toEqual(['time 10']);
  clock.fire(20);
  clock.turn();
  expect(events).toEqual(['time 10', 'housekeeping']);
});

test('skips a wake-up that a heartbeat postpones after the timer has fired', () => {
  const { clock, ticker, events } = setUp();
  ticker.wakeAt(10);
  clock.fire(12);
  ticker.wakeAt(400);
  clock.turn();
  expect(events).toEqual([]);
});

test('reports a stall before the time event', () => {
  const { clock, ticker, events } = setUp();
  ticker.wakeAt(10);
  clock.fire(350);
  clock.turn();
  expect(events.slice(0, 2)).toEqual(['stall 340', 'time 350']);
});

test('reports a stall that begins after the timer has fired', () => {
  const { clock, ticker, events } = setUp();
  ticker.wakeAt(10);
  clock.fire(10);
  clock.block(350);
  clock.turn();
  expect(events.slice(0, 2)).toEqual(['stall 340', 'time 350']);
});

test('reports a stall in one of its own handlers', () => {
  const clock = new ManualClock();
  const gapsMs: number[] = [];
  const ticker = new Ticker(clock, 100, {
    onStall: (gapMs) => gapsMs.push(gapMs),
    onTime: () => clock.block(910),
    idleUntilMs: () => Infinity,
    onHousekeeping: () => undefined,
  });
  ticker.start();
  ticker.wakeAt(10);
  for (const nowMs of [10, 910]) {
    clock.fire(nowMs);
    clock.turn();
  }
  expect(gapsMs).toEqual([900]);
});

test('reports nothing after it is stopped', () => {
  const { clock, ticker, events } = setUp();
  ticker.wakeAt(10);
  clock.fire(10);
  ticker.stop();
  clock.turn();
  expect(events).toEqual([]);
  expect(clock.timers).toEqual([]);
});

test('does not fire on an idle node that receives heartbeats', () => {
  const { clock, ticker } = setUp(() => 5_000);
  for (let atMs = 100; atMs < 5_000; atMs += 100) {
    expect(clock.runUntil(atMs)).toBe(0);
    ticker.update();
  }
  expect(clock.timers).toMatchObject([{ atMs: 5_000 }]);
});

test('runs housekeeping every 20 ms while work is pending, however often events arrive', () => {
  let idleUntilMs = 5_000;
  const { clock, ticker, events } = setUp(() => idleUntilMs);
  clock.runUntil(50);
  idleUntilMs = -Infinity;
  for (let atMs = 50; atMs <= 110; atMs += 5) {
    clock.runUntil(atMs);
    ticker.update();
  }
  expect(events).toHaveLength(3);
  idleUntilMs = 5_000;
  ticker.update();
  clock.runUntil(4_999);
  expect(events).toHaveLength(3);
});

test('notices pending work even if no event reports it', () => {
  let idleUntilMs = Infinity;
  const { clock, events } = setUp(() => idleUntilMs);
  idleUntilMs = -Infinity;
  clock.runUntil(140);
  expect(events).toEqual(['housekeeping']);
});

test('reports the whole stall of an idle node, even if an event is processed before the timer', () => {
  const { clock, ticker, events } = setUp(() => Infinity);
  clock.block(450);
  ticker.update();
  clock.fire(450);
  clock.turn();
  expect(events).toEqual(['stall 430']);
});

/** Opens a node that has no reachable peer, and lets it become idle. `pass` advances its clock. */
async function idleNode(voters: string[]) {
  const [clock, disk, replica] = [new ManualClock(), new MemoryDisk(), 'n1#a'];
  const storage = new MemoryStorage(disk);
  await storage.open();
  await storage.initialise({ clusterId: 'c1', replica, format: 1, createdMs: 0 }, { ...EMPTY_CONF, voters });
  const transport = new MemoryTransport(new MemoryNetwork(clock), replica);
  const recovered = await storage.open();
  const node = new RaftNode({ storage, recovered, transport, clock, stateMachine: new RecordingMachine() });
  const pass = async (durationMs: number): Promise<void> => {
    for (let leftMs = durationMs; leftMs > 0; leftMs -= 10) {
      clock.turn();
      clock.runUntil(clock.nowMs() + 10);
      await new Promise(setImmediate);
    }
  };
  await node.open();
  await pass(1_000);
  return { node, disk, pass, clock };
}

test.each([
  ['proposal', (node: RaftNode) => node.propose(Buffer.from('x'), { timeoutMs: 30 })],
  ['read', (node: RaftNode) => node.readIndex({ timeoutMs: 30 })],
])('fails a %s on an idle node within 20 ms of its deadline', async (_name, request) => {
  const { node, pass } = await idleNode(['n1#a', 'n2#b', 'n3#c']);
  let code = '';
  request(node).catch((error: { code: string }) => (code = error.code));
  await pass(50);
  expect(code).toBe('NO_QUORUM');
});

test('notices a stalled write for which no request waits, and its end', async () => {
  const { node, disk, pass } = await idleNode(['n1#a']);
  const write = Promise.withResolvers<void>();
  disk.beforeWrite = () => write.promise;
  node.propose(Buffer.from('x'), { timeoutMs: 30 }).catch(() => undefined);
  await pass(830);
  expect(node.status().disk.stalled).toBe(true);
  write.resolve();
  await pass(30);
  expect(node.status().disk.stalled).toBe(false);
});

test('does not count a blocked event loop as a stalled write', async () => {
  const { node, disk, pass, clock } = await idleNode(['n1#a']);
  disk.beforeWrite = () => new Promise(() => undefined);
  node.propose(Buffer.from('x'), { timeoutMs: 30 }).catch(() => undefined);
  await pass(30);
  clock.fire(clock.nowMs() + 3_000);
  await pass(100);
  expect(node.status().disk.stalled).toBe(false);
  await pass(800);
  expect(node.status().disk.stalled).toBe(true);
});

test('accounts for a stall once, both before and after its timer has handled it', async () => {
  const { node, pass, clock } = await idleNode(['n1#a']);
  expect(node.blockedMs(1_000)).toBe(0);
  clock.fire(clock.nowMs() + 3_000);
  const blockedMs = node.blockedMs(4_000);
  expect(blockedMs).toBeGreaterThan(2_900);
  await pass(100);
  expect([node.blockedMs(4_000), node.blockedMs(600), node.blockedMs(100)]).toEqual([blockedMs, 500, 0]);
});

test('notices a stalled write although the event loop is blocked again and again', async () => {
  const { node, disk, pass, clock } = await idleNode(['n1#a']);
  disk.beforeWrite = () => new Promise(() => undefined);
  node.propose(Buffer.from('x'), { timeoutMs: 30 }).catch(() => undefined);
  await pass(30);
  for (let stall = 0; stall < 15; stall += 1) {
    clock.fire(clock.nowMs() + 1_000);
    await pass(10);
  }
  expect(node.status().disk.stalled).toBe(true);
});

test('warns about every stall except a short one during startup', () => {
  expect([stallLogLevel(200, 5_000), stallLogLevel(2_000, 5_000), stallLogLevel(200, 60_000)]).toEqual([
    'info',
    'warn',
    'warn',
  ]);
});
