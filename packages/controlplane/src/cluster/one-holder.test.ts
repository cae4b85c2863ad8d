/**
 * Random schedules of everything that happens to leases, against the real state machine and the real rule of a holder: at no instant
 * of real time do two of them rely on the same lease. Clocks differ, leaders change, renewals are committed and answered late.
 */
import { expect, it } from 'vitest';
import { rounds, TEST_SEED } from '@flotilla/shared/testing';
import { addressLease } from '../state/index.ts';
import { TestLog } from '../state/testing/log.ts';
import { ownLeases, renewedUntil, steeredAddresses } from './steering-view.ts';

const SCHEDULES_COUNT = rounds(12, 200);
const SCHEDULE_MS = 40_000;
const STEP_MS = 25;
const ADDRESS = { name: 'web', address: '10.0.0.100/24' };
const LEASE = addressLease(ADDRESS.address);

/** Repeats its choices for the same seed (mulberry32). */
class Dice {
  #state: number;

  constructor(seed: number) {
    this.#state = seed >>> 0;
  }

  /** Both ends included. */
  integer(min: number, max: number): number {
    this.#state = (this.#state + 0x6d2b79f5) >>> 0;
    let mixed = Math.imul(this.#state ^ (this.#state >>> 15), this.#state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return min + Math.floor((((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32) * (max - min + 1));
  }

  pick<T>(items: readonly [T, ...T[]]): T {
    return items[this.integer(0, items.length - 1)] ?? items[0];
  }
}

class Schedule {
  readonly #random: Dice;
  readonly #log = new TestLog();
  /** By session: until when it relies on the address. */
  readonly #until = new Map<string, number>();
  readonly #returned = new Map<string, Set<number>>();
  readonly #later: { readonly atMs: number; readonly run: () => void }[] = [];
  #nowMs = 0;
  /** Real time at which log time stood where it stands. */
  #stampedMs = 0;
  #pace = 1;
  holders = new Set<string>();

  constructor(seed: number) {
    this.#random = new Dice(seed);
    this.#log.join('n1', 'n2', 'n3');
    this.#configure();
    for (const id of ['n1', 'n2', 'n3']) this.#report(id);
  }

  run(): void {
    while (this.#nowMs < SCHEDULE_MS) {
      this.#nowMs += STEP_MS;
      for (const one of this.#later.filter(({ atMs }) => atMs <= this.#nowMs)) {
        this.#later.splice(this.#later.indexOf(one), 1);
        one.run();
      }
      if (this.#random.integer(0, 9) === 0) this.#append({ type: 'tick' });
      for (const id of ['n1', 'n2', 'n3']) this.#follow(id);
      this.#happen();
      const relying = [...this.#until].filter(([, untilMs]) => untilMs > this.#nowMs).map(([session]) => session);
      if (relying.length > 1) throw new Error(`${relying.join(' and ')} hold it at ${this.#nowMs} ms`);
      for (const session of relying) this.holders.add(session);
    }
  }

  #after(maxMs: number, run: () => void): void {
    this.#later.push({ atMs: this.#nowMs + this.#random.integer(0, maxMs), run });
  }

  /** Log time follows at the pace of the leader. */
  #append(command: Parameters<TestLog['run']>[0]): void {
    const passedMs = Math.floor((this.#nowMs - this.#stampedMs) * this.#pace);
    this.#log.pass(Math.max(0, passedMs));
    this.#stampedMs += passedMs / this.#pace;
    this.#log.run(command);
  }

  #configure(): void {
    const leaseMs = this.#random.pick([1_500, 1_500, 3_000, 10_000]);
    this.#append({ type: 'config.replace', document: { steering: { leaseMs, addresses: [ADDRESS] } } });
  }

  #report(id: string): void {
    const session = `${id}-${this.#random.integer(1, 2)}`;
    // Sometimes another program has it there: seldom, since nobody takes it meanwhile.
    const more = this.#random.integer(0, 11) === 0 ? { foreign: ['web'] } : {};
    this.#append({ type: 'steerer.report', id, session, can: ['web'], reasons: [], secretHash: 'aa', ...more });
  }

  /** What a node does: renews what it has, gives back what another one is to have. */
  #follow(nodeId: string): void {
    const { state } = this.#log;
    const session = state.steerers.get(nodeId)?.session ?? '';
    const returned = this.#returned.get(session) ?? new Set<number>();
    this.#returned.set(session, returned);
    const own = { nodeId, session, returned };
    const [task] = steeredAddresses(state, { ...own, ready: true, leaving: false, takesOrphans: false });
    if (task?.task === 'yield' && task.token !== 0) {
      this.#until.delete(session);
      returned.add(task.token);
      if (this.#random.integer(0, 9) === 0)
        this.#after(500, () => this.#append({ type: 'lease.release', name: LEASE, token: task.token, link: '' }));
      return;
    }
    const items = ownLeases(state, own).filter(({ token }) => !returned.has(token));
    if (items.length === 0 || this.#random.integer(0, 12) !== 0) return;
    const atMs = this.#nowMs;
    const asked = items.map(({ token }) => token);
    this.#after(this.#random.pick([30, 30, 4_000]), () => {
      this.#append({ type: 'lease.renew', items: items.map(({ name, token }) => ({ name, token })) });
      const renewed = renewedUntil(this.#log.state, own, { asked, atMs });
      if (renewed === null) return;
      this.#after(this.#random.pick([10, 10, 2_000]), () => {
        if (renewed.tokens.some((token) => returned.has(token))) return;
        this.#until.set(session, Math.max(renewed.untilMs, this.#until.get(session) ?? 0));
      });
    });
  }

  #happen(): void {
    const what = this.#random.integer(0, 150);
    const id = this.#random.pick(['n1', 'n2', 'n3']);
    if (what === 0) this.#configure();
    if (what === 1) this.#report(id);
    if (what === 2) this.#append({ type: 'member.status', id, ready: this.#random.integer(0, 1) === 1, reasons: [] });
    // Another leader, which was behind.
    if (what === 3) this.#stampedMs += this.#random.integer(0, 50);
    if (what === 4) this.#pace = this.#random.pick([0.9995, 1, 1.0005]);
    if (what === 5) this.#outage();
  }

  /** All nodes restart; log time begins with a wall clock that may be hours ahead. Whoever holds leases may live on. */
  #outage(): void {
    this.#nowMs += 2_000;
    this.#log.pass(this.#random.pick([2_100, 10_000, 3_600_000]));
    this.#stampedMs = this.#nowMs;
    this.#later.splice(0);
    this.#append({ type: 'tick' });
  }
}

it('a lease never has two holders', () => {
  const first = TEST_SEED;
  let takeovers = 0;
  for (let seed = first; seed < first + SCHEDULES_COUNT; seed++) {
    const schedule = new Schedule(seed);
    try {
      schedule.run();
    } catch (error) {
      throw new Error(`seed ${seed}`, { cause: error });
    }
    takeovers += Math.max(0, schedule.holders.size - 1);
  }
  // Or nothing was tried.
  expect(takeovers).toBeGreaterThan(0);
});
