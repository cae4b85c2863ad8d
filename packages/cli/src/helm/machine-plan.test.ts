/** Tests the decisions about a change of `machines`. Machines have names of one letter, and capitals are dead. */
import { describe, expect, it } from 'vitest';
import { STOPPING_REASON } from '@flotilla/shared';
import { ADDRESSES_ANNOTATION, type Machine, mustJoin, nextStep, obstacleOf } from './machine-plan.ts';
import { type PodFacts, type Situation, surplusMembers, withoutMachines } from './machine-plan.ts';

const machine = (name: string): Machine => ({ name, id: name, address: `address of ${name}` });
const isAlive = (letter: string): boolean => letter === letter.toLowerCase();
const lettersOf = (text: string): string[] => text.split('');

/** `pods` has the machines in the order of their pods. Unless `members` is given, they are the members. */
function situation(pods: string, wanted: string, members: string | null = pods): Situation {
  const dead = lettersOf(pods + (members ?? '')).filter((letter) => !isAlive(letter));
  return {
    wanted: lettersOf(wanted).map(machine),
    previousIds: [...new Set(lettersOf((pods + (members ?? '')).toLowerCase()))],
    members:
      members === null
        ? null
        : lettersOf(members).map((it) => ({
            id: it.toLowerCase(),
            alive: isAlive(it),
            voter: true,
            ready: true,
            reasons: [],
          })),
    pods: lettersOf(pods).map((letter, ordinal) => ({
      name: `pod-${ordinal}`,
      ordinal,
      machine: machine(letter.toLowerCase()),
      isReady: isAlive(letter),
      isTerminating: false,
      isOld: true,
    })),
    nodes: lettersOf('abcdef').map((name) => ({
      name,
      addresses: [machine(name).address],
      isReady: !dead.includes(name.toUpperCase()),
      taints: [],
    })),
  };
}

const withPod = (base: Situation, ordinal: number, change: Partial<PodFacts>): Situation => ({
  ...base,
  pods: base.pods.map((pod) => (pod.ordinal === ordinal ? { ...pod, ...change } : pod)),
});

it('does not count on the vote of a member that is stopping', () => {
  const whileStopping = (base: Situation, id: string): Situation => ({
    ...base,
    members: base.members!.map((it) => (it.id === id ? { ...it, ready: false, reasons: [STOPPING_REASON] } : it)),
  });
  const [shrinking, moving] = [situation('abcd', 'bcd'), situation('abc', 'abd')];
  expect([obstacleOf(shrinking, true), nextStep(moving).kind]).toEqual([null, 'stop']);
  expect(obstacleOf(whileStopping(shrinking, 'b'), true)).toMatch('the rest would have no quorum');
  expect(nextStep(whileStopping(moving, 'b')).kind).toBe('wait');
});

describe('the check of a change of machines', () => {
  it.each([
    ['a', 'abc'],
    ['abc', 'abd'],
    ['aBc', 'acd'],
    ['abc', 'ade'],
    ['abcd', 'bcd'],
    ['Abcd', 'bcd'],
    ['abC', 'ab'],
    ['abcde', 'abc'],
  ])('allows the change from %s to %s', (pods, wanted) => {
    expect(obstacleOf(situation(pods, wanted), true)).toBe(null);
  });

  it.each([
    ['abc', 'abx', 'there is no Node x'],
    ['abC', 'abcd', 'the Node c is not ready'],
    ['abc', 'def', 'none of them is a running member'],
    ['abc', 'bc', 'would restart the pod on c'],
    ['abcde', 'cde', 'would restart the pod on d and e'],
    ['ab', 'ac', 'while the pod of b moves'],
    ['abcd', 'abe', 'add the new machines first'],
  ])('refuses the change from %s to %s', (pods, wanted, reason) => {
    expect(obstacleOf(situation(pods, wanted), true)).toMatch(reason);
  });

  it('refuses a wrong address, and a taint only if a pod has to start there', () => {
    const base = situation('abc', 'abcd');
    const withNode = (name: string, change: object): Situation => ({
      ...base,
      nodes: base.nodes.map((node) => (node.name === name ? { ...node, ...change } : node)),
    });
    expect(obstacleOf(withNode('d', { addresses: ['other'] }), true)).toMatch('d has the address other');
    expect(obstacleOf(withNode('d', { taints: ['gpu'] }), true)).toMatch('it has the taint gpu');
    expect(obstacleOf(withNode('a', { taints: ['gpu'] }), true)).toBe(null);
  });

  it('allows only new addresses without a quorum, unless the cluster has never formed', () => {
    expect(obstacleOf(situation('aBC', 'ade', null), true)).toMatch('no quorum');
    expect(obstacleOf(situation('abc', 'abc', null), true)).toBe(null);
    expect(obstacleOf(situation('abC', 'abd', null), false)).toBe(null);
    expect(obstacleOf(situation('ABC', 'def', null), false)).toMatch('none of them');
  });

  it('removes members in advance only if no machine replaces them', () => {
    const idsOf = (given: Situation): string[] => surplusMembers(given).map(({ id }) => id);
    expect(idsOf(situation('abc', 'abd'))).toEqual([]);
    expect(idsOf(situation('abcDe', 'abc'))).toEqual(['d', 'e']);
    expect(idsOf({ ...situation('abc', 'abc', 'abcf'), previousIds: ['a', 'b', 'c'] })).toEqual([]);
  });
});

describe('the steps of a change of machines', () => {
  it('moves one pod at a time, and removes a member only after its replacement is ready', () => {
    expect(nextStep(situation('abc', 'ade'))).toEqual({ kind: 'stop', pod: 'pod-1' });
    const joined = situation('adc', 'ade', 'aBcd');
    expect(nextStep(withPod(joined, 1, { isReady: false, isOld: false })).kind).toBe('wait');
    expect(nextStep(joined)).toEqual({ kind: 'remove', id: 'b' });
    expect(nextStep(situation('adc', 'ade'))).toEqual({ kind: 'stop', pod: 'pod-2' });
    expect(nextStep(situation('ade', 'ade'))).toEqual({ kind: 'done' });
  });

  it('forces the deletion of the pod of a dead machine before it stops any other', () => {
    const given = withPod(situation('abC', 'ade'), 2, { isTerminating: true });
    expect(nextStep(given)).toEqual({ kind: 'delete', pod: 'pod-2', force: true });
  });

  it('forces the deletion on a Node that is still ready only if the pod is not stopping', () => {
    const given = { ...situation('abC', 'abd'), nodes: situation('abc', 'abd').nodes };
    expect(nextStep(given)).toEqual({ kind: 'delete', pod: 'pod-2', force: true });
    expect(nextStep(withPod(given, 2, { isTerminating: true })).kind).toBe('wait');
  });

  it('restarts the pod of a removed member once if the machine is wanted again', () => {
    const given = situation('abc', 'abc', 'ab');
    expect(nextStep(given)).toEqual({ kind: 'delete', pod: 'pod-2', force: false });
    expect(nextStep(withPod(given, 2, { isOld: false })).kind).toBe('wait');
  });

  it('deletes a pending pod that has the previous machines', () => {
    const given = withPod(situation('abc', 'abd', 'abC'), 2, { machine: null, isReady: false });
    expect(nextStep(given)).toEqual({ kind: 'delete', pod: 'pod-2', force: false });
  });

  it('restarts a pod whose machine has a new address, also without a quorum', () => {
    const moved = { machine: { ...machine('b'), address: 'old' } };
    expect(nextStep(withPod(situation('abc', 'abc'), 1, moved))).toEqual({ kind: 'stop', pod: 'pod-1' });
    expect(nextStep(withPod(situation('aBC', 'abc', null), 1, moved))).toMatchObject({ kind: 'delete', pod: 'pod-1' });
  });

  it('stops no member on which the quorum depends, and removes none that runs outside of the chart', () => {
    expect(nextStep({ ...situation('abc', 'abd', 'abcF'), previousIds: ['a', 'b', 'c'] }).kind).toBe('wait');
  });

  it('ignores only the machines when it compares pod templates', () => {
    const template = (machines: string, image: string) =>
      withoutMachines({
        metadata: { annotations: { [ADDRESSES_ANNOTATION]: machines } },
        spec: { affinity: machines, image },
      });
    expect(template('ab', 'one')).toEqual(template('abc', 'one'));
    expect(template('ab', 'one')).not.toEqual(template('ab', 'two'));
  });
});

it('makes a starting node join unless the cluster lists its data', () => {
  const members = [{ id: 'a', incarnation: '01' }];
  expect(mustJoin('a', { replica: 'a#01', isHealing: false }, members)).toBe(false);
  expect(mustJoin('a', { replica: 'a#00', isHealing: true }, members)).toBe(false);
  expect(mustJoin('a', { replica: 'a#00', isHealing: false }, members)).toBe(true);
  expect(mustJoin('a', { replica: null, isHealing: false }, members)).toBe(true);
  expect(mustJoin('b', { replica: 'b#01', isHealing: true }, members)).toBe(true);
});
