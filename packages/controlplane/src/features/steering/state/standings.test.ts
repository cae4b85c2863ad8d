/** Tests which events move virtual addresses, and that none follows an unsteady node or cuts connections for balance. */
import { LEVEL_OF, STALLED_REASON } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { TestLog } from '../../../state-machine/testing/log.ts';
import { addressLease, planAddresses } from './address-plan.ts';

const NODES = ['n1', 'n2', 'n3'];

/** Three nodes that follow the plan. A previous holder keeps its connections until `closeConnections`. */
class Nodes {
  readonly log: TestLog;
  /** Each move as `address holder>successor`. */
  moves: string[] = [];
  readonly #silent = new Set<string>();
  #addresses: { name: string; address: string; prefer: string[] }[];

  constructor(count: number, prefer: string[] = [], level?: number) {
    this.log = new TestLog(level);
    this.log.isChecked = false;
    this.log.join(...NODES);
    this.#addresses = Array.from({ length: count }, (_, at) => ({
      name: `a${at}`,
      address: `10.0.0.${at + 1}/24`,
      prefer,
    }));
    this.remove([]);
    this.wait(5);
    this.closeConnections();
    this.wait(40);
    this.closeConnections();
    this.moves = [];
  }

  heldBy(id: string): string[] {
    return this.#addresses.flatMap(({ name, address }) => (this.#lease(address)?.holder === id ? [name] : []));
  }

  remove(names: readonly string[]): void {
    this.#addresses = this.#addresses.filter(({ name }) => !names.includes(name));
    this.log.run({ type: 'config.replace', document: { steering: { addresses: this.#addresses } } });
    for (const id of NODES) this.report(id, { drained: this.log.state.steerers.get(id)?.drained ?? [] });
  }

  report(id: string, fields: object = {}): void {
    const can = this.#addresses.map(({ name }) => name);
    this.log.run({ type: 'steerer.report', id, session: id, can, reasons: [], secretHash: 'aa', ...fields });
  }

  closeConnections(): void {
    const drained = this.#addresses.map(({ name }) => name);
    for (const id of NODES) this.report(id, { drained });
  }

  setUnready(id: string, isUnready: boolean, reason = 'a listener has failed'): void {
    this.log.run({ type: 'member.status', id, ready: !isUnready, reasons: isUnready ? [reason] : [] });
  }

  setSilent(id: string, isSilent: boolean): void {
    this.log.run({ type: 'member.liveness', items: [{ id, alive: !isSilent }] });
    if (isSilent) this.#silent.add(id);
    else if (this.#silent.delete(id)) this.report(id);
  }

  wait(seconds: number): void {
    for (let second = 0; second < seconds; second++) {
      const before = this.#addresses.map(({ address }) => this.#lease(address)?.holder);
      const renewed = this.#addresses.flatMap(({ address }) => {
        const lease = this.#lease(address);
        return lease && !this.#silent.has(lease.holder) ? [{ name: addressLease(address), token: lease.token }] : [];
      });
      this.log.run({ type: 'lease.renew', items: renewed });
      this.log.wait(1_000);
      for (const [at, { name, address }] of this.#addresses.entries()) {
        const { holder = '', token = 0 } = this.#lease(address) ?? {};
        if (planAddresses(this.log.state).get(name) !== holder && !this.#silent.has(holder)) {
          this.log.run({ type: 'lease.release', name: addressLease(address), token, link: 'aa:bb' });
          const { sinceMs: _, drained = [], lacking, ...report } = this.log.state.steerers.get(holder)!;
          this.report(holder, {
            ...report,
            ...(lacking && { lackingCount: lacking.count }),
            drained: drained.filter((other) => other !== name),
          });
        }
        const after = this.#lease(address)?.holder;
        if (after !== before[at]) this.moves.push(`${name} ${before[at]}>${after}`);
      }
    }
  }

  #lease(address: string) {
    return this.log.state.leases.get(addressLease(address));
  }
}

const FAILURES: Record<string, (nodes: Nodes, isOn: boolean) => void> = {
  'is not ready': (nodes, isOn) => nodes.setUnready('n1', isOn),
  'is paused': (nodes, isOn) => nodes.setSilent('n1', isOn),
  'loses its network': (nodes, isOn) => nodes.report('n1', isOn ? { unreachable: ['a0', 'a1', 'a2'] } : {}),
};

function repeat(nodes: Nodes, set: (nodes: Nodes, isOn: boolean) => void, count: number, pauseSeconds = 10): void {
  for (let round = 0; round < count; round++) {
    set(nodes, true);
    nodes.wait(4);
    set(nodes, false);
    nodes.wait(pauseSeconds);
  }
}

it.each(Object.entries(FAILURES))('returns an address only once to a node that %s repeatedly', (_, set) => {
  for (const nodes of [new Nodes(1, ['n1']), new Nodes(3)]) {
    repeat(nodes, set, 6);
    expect(nodes.moves).toHaveLength(3);
    expect(nodes.heldBy('n1')).toEqual([]);
    nodes.wait(25);
    expect(nodes.heldBy('n1')).toHaveLength(1);
  }
});

it('lengthens the hold-down until it outlasts the pauses between failures, and forgets old failures', () => {
  const nodes = new Nodes(1, ['n1']);
  repeat(nodes, FAILURES['is not ready']!, 6, 60);
  expect(nodes.moves).toHaveLength(5);
  nodes.wait(1_800);
  repeat(nodes, FAILURES['is not ready']!, 1);
  expect(nodes.heldBy('n1')).toEqual(['a0']);
});

it('does not return an address between repeated stalls', () => {
  const nodes = new Nodes(1, ['n1']);
  repeat(nodes, (_, isOn) => nodes.setUnready('n1', isOn, STALLED_REASON), 3);
  expect(nodes.moves).toEqual(['a0 n1>n2']);
  nodes.wait(25);
  expect(nodes.heldBy('n1')).toEqual(['a0']);
});

it('leaves an address with a holder whose disk is slow, but moves none to such a node', () => {
  const nodes = new Nodes(1, ['n1', 'n2']);
  for (const id of ['n1', 'n2']) nodes.report(id, { hasSlowDisk: true });
  nodes.wait(5);
  expect(nodes.moves).toEqual([]);
  nodes.setUnready('n1', true);
  nodes.wait(5);
  expect(nodes.moves).toEqual(['a0 n1>n3']);
});

it('does not cut the connections of a preferred node for a less preferred one', () => {
  const nodes = new Nodes(1, ['n1', 'n2']);
  nodes.report('n2', { hasSlowDisk: true });
  nodes.setUnready('n1', true, STALLED_REASON);
  nodes.wait(4);
  nodes.setUnready('n1', false);
  nodes.report('n2');
  nodes.wait(40);
  expect(nodes.moves).toEqual(['a0 n1>n3', 'a0 n3>n1']);
});

it.each([
  ['stops', { can: [] }, 'n1'],
  ['fails', { unreachable: ['a0'] }, 'n3'],
])('moves an address whose holder %s with %j to %s while n1 is held down with connections', (_, report, next) => {
  for (const prefer of [[], NODES]) {
    const nodes = new Nodes(1, prefer);
    repeat(nodes, (_, isOn) => nodes.setUnready('n1', isOn, STALLED_REASON), 1, 2);
    nodes.report('n2', report);
    nodes.wait(5);
    expect(nodes.moves).toEqual(['a0 n1>n2', `a0 n2>${next}`]);
  }
});

it('follows an unsteady node below feature level 9, as released versions do', () => {
  const nodes = new Nodes(1, ['n1'], LEVEL_OF.steadyAddresses - 1);
  repeat(nodes, FAILURES['is not ready']!, 3);
  expect(nodes.moves).toHaveLength(6);
  expect(nodes.log.state.standings.size).toBe(0);
});

it('counts the loss of several addresses as one failure', () => {
  const nodes = new Nodes(3, ['n1']);
  repeat(nodes, FAILURES['is not ready']!, 1);
  expect(nodes.heldBy('n1')).toHaveLength(3);
});

it('does not hold a node down for planned stops, and ends a hold-down with a drain', () => {
  const nodes = new Nodes(1, ['n1']);
  repeat(nodes, (_, isOn) => nodes.report('n1', isOn ? { can: [] } : {}), 3);
  expect(nodes.heldBy('n1')).toEqual(['a0']);
  repeat(nodes, FAILURES['is not ready']!, 2);
  expect(nodes.heldBy('n1')).toEqual([]);
  const drain = (_: Nodes, isOn: boolean) =>
    nodes.log.run(isOn ? { type: 'drain.set', id: 'n1', force: true } : { type: 'drain.cancel', id: 'n1' });
  repeat(nodes, drain, 1, 1);
  expect(nodes.heldBy('n1')).toEqual(['a0']);
});

it('gives a free address to a node that is held down only if no other can hold it', () => {
  const nodes = new Nodes(1, ['n1']);
  repeat(nodes, FAILURES['is not ready']!, 2);
  nodes.moves = [];
  for (const id of ['n2', 'n3']) {
    nodes.setSilent(id, true);
    nodes.wait(4);
  }
  expect(nodes.moves).toEqual(['a0 n2>n3', 'a0 n3>n1']);
});

it('does not even out a holder that is about to pass an address on to its preferred node', () => {
  const log = new TestLog();
  log.join(...NODES);
  const addresses = [
    { name: 'a0', address: '10.0.0.1/24', prefer: ['n3'] },
    { name: 'a1', address: '10.0.0.2/24' },
  ];
  log.run({ type: 'config.replace', document: { steering: { leaseMs: 60_000, addresses } } });
  const plans = new Set<string>();
  for (const id of [...NODES, ...NODES]) {
    log.run({ type: 'steerer.report', id, session: id, can: ['a0', 'a1'], reasons: [], secretHash: 'aa' });
    log.wait(1_000);
    plans.add([...planAddresses(log.state).values()].join());
  }
  expect([...plans]).toEqual(['n1,n1', 'n3,n1']);
});

it('moves no address when others are removed', () => {
  const nodes = new Nodes(7);
  const [fullest = '', ...others] = NODES.toSorted((a, b) => nodes.heldBy(b).length - nodes.heldBy(a).length);
  nodes.remove(others.flatMap((id) => nodes.heldBy(id)));
  nodes.wait(10);
  expect(nodes.heldBy(fullest)).toHaveLength(3);
  expect(nodes.moves).toEqual([]);
});

it('evens out the nodes only with addresses whose previous holder has no connections', () => {
  const nodes = new Nodes(6);
  for (const id of ['n2', 'n3']) nodes.setUnready(id, true);
  const fromN3 = nodes.heldBy('n3');
  nodes.wait(2);
  nodes.remove(nodes.heldBy('n1').filter((name) => !fromN3.includes(name)));
  nodes.setUnready('n2', false);
  nodes.wait(10);
  expect(nodes.heldBy('n1')).toEqual(fromN3);
  nodes.closeConnections();
  nodes.wait(1);
  expect(nodes.heldBy('n2')).toHaveLength(1);
});

it.each(['setUnready', 'setSilent'] as const)(
  'prefers the node with its connections after %s on the holder',
  (fail) => {
    const nodes = new Nodes(1);
    for (const id of ['n1', 'n2']) nodes.setUnready(id, true);
    nodes.wait(2);
    nodes.setUnready('n2', false);
    nodes.setUnready('n3', true);
    nodes.wait(2);
    for (const id of ['n1', 'n3']) nodes.setUnready(id, false);
    nodes.wait(5);
    nodes[fail]('n2', true);
    nodes.wait(4);
    expect(nodes.moves).toEqual(['a0 n1>n3', 'a0 n3>n2', 'a0 n2>n3']);
  },
);

it('gives an address to a node that lacks files only if no other can hold it', () => {
  const nodes = new Nodes(1, ['n1', 'n2', 'n3']);
  nodes.report('n2', { lackingCount: 1 });
  nodes.report('n1', { can: [] });
  expect(planAddresses(nodes.log.state).get('a0')).toBe('n3');
  nodes.report('n3', { can: [] });
  expect(planAddresses(nodes.log.state).get('a0')).toBe('n2');
});

it('takes an address from a holder that lacks files only once the difference has lasted', () => {
  const nodes = new Nodes(1, ['n1', 'n2']);
  nodes.report('n1', { lackingCount: 1 });
  nodes.wait(10);
  expect(nodes.moves).toEqual([]);
  nodes.wait(10);
  expect(nodes.heldBy('n2')).toEqual(['a0']);
});
