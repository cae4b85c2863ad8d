/** Tests the node's timer with a manual clock. */
import { expect, test } from 'vitest';
import type { Clock } from './ports.ts';
import { Ticker } from './ticker.ts';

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
}

function setUp(): { clock: ManualClock; ticker: Ticker; events: string[] } {
  const clock = new ManualClock();
  const events: string[] = [];
  const ticker = new Ticker(clock, 100, {
    onStall: (gapMs) => events.push(`stall ${gapMs}`),
    onTime: () => events.push(`time ${clock.nowMs()}`),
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

test('reports nothing after it is stopped', () => {
  const { clock, ticker, events } = setUp();
  ticker.wakeAt(10);
  clock.fire(10);
  ticker.stop();
  clock.turn();
  expect(events).toEqual([]);
  expect(clock.timers).toEqual([]);
});
