/** Interrupts changes of `machines` at every step, in a model of Helm, the StatefulSet and the cluster. */
import { expect, it } from 'vitest';
import { type Machine, nextStep, obstacleOf, type PodFacts, type Situation, surplusMembers } from './machine-plan.ts';

const NAMES = 'abcdef'.split('');
const STEPS_MAX_COUNT = 60;
const machine = (name: string): Machine => ({ name, id: name, address: name });

interface Pod {
  readonly name: string | null;
  /** The machines in the template from which the pod was created. */
  readonly allowed: readonly string[];
  isOld: boolean;
}

class Model {
  readonly #members: Set<string>;
  readonly #dead: string;
  readonly #pods: (Pod | undefined)[];
  #installed: readonly string[];
  #previous: readonly string[] = [];
  hasLostQuorum = false;

  constructor(machines: readonly string[], dead: string) {
    this.#members = new Set(machines);
    this.#dead = dead;
    this.#installed = machines;
    this.#pods = machines.map((name) => ({ name, allowed: machines, isOld: false }));
  }

  get state(): string {
    const pods = this.#pods.map((pod) => pod?.name ?? '-');
    return `${[...this.#members].sort().join('')} ${pods.sort().join('')}`;
  }

  /** Stops after `stepsCount` steps. */
  upgrade(wanted: readonly string[], stepsCount: number): string {
    const previous = [...new Set([...this.#previous, ...this.#installed])];
    const before = { ...this.#observe(wanted), previousIds: previous };
    const obstacle = obstacleOf(before, true);
    if (obstacle !== null) return `refused: ${obstacle}`;
    this.#previous = previous;
    for (const pod of this.#pods) if (pod) pod.isOld = true;
    let left = stepsCount;
    for (const { id } of surplusMembers(before)) {
      if (left-- === 0) return 'interrupted';
      this.#members.delete(id);
      this.#checkQuorum();
    }
    if (left-- === 0) return 'interrupted';
    this.#installed = wanted;
    // The pod of a dead machine never terminates.
    for (const [at, pod] of this.#pods.entries())
      if (at >= wanted.length && pod?.name !== this.#dead) this.#pods[at] = undefined;
    for (; left > 0; left--) {
      this.#checkQuorum();
      this.#startPods();
      const step = nextStep(this.#observe(wanted));
      if (step.kind === 'done') this.#previous = [];
      if (step.kind === 'done' || step.kind === 'wait') return step.kind === 'wait' ? step.reason : 'done';
      if (step.kind === 'remove') this.#members.delete(step.id);
      else this.#pods[Number(step.pod)] = undefined;
    }
    this.#checkQuorum();
    this.#startPods();
    return 'interrupted';
  }

  #startPods(): void {
    while (this.#pods.length > this.#installed.length && this.#pods.at(-1) === undefined) this.#pods.pop();
    for (const at of this.#installed.keys()) {
      const { name: current = null, allowed = this.#installed, isOld = false } = this.#pods[at] ?? {};
      if (current !== null) continue;
      const name = allowed.find((it) => it !== this.#dead && !this.#pods.some((pod) => pod?.name === it)) ?? null;
      this.#pods[at] = { name, allowed, isOld };
      if (name !== null && this.#hasQuorum()) this.#members.add(name);
    }
  }

  #isAlive(id: string): boolean {
    return id !== this.#dead && this.#members.has(id) && this.#pods.some((pod) => pod?.name === id);
  }

  #hasQuorum(): boolean {
    return [...this.#members].filter((id) => this.#isAlive(id)).length * 2 > this.#members.size;
  }

  #checkQuorum(): void {
    this.hasLostQuorum ||= !this.#hasQuorum();
  }

  #observe(wanted: readonly string[]): Situation {
    const members = [...this.#members].map((id) => ({
      id,
      alive: this.#isAlive(id),
      voter: true,
      ready: true,
      reasons: [],
    }));
    const factsOf = ({ name, isOld }: Pod, ordinal: number): PodFacts => ({
      name: String(ordinal),
      ordinal,
      machine: name === null ? null : machine(name),
      isReady: name !== null && this.#isAlive(name),
      isTerminating: ordinal >= this.#installed.length,
      isOld,
    });
    return {
      wanted: wanted.map(machine),
      previousIds: this.#previous,
      members: this.#hasQuorum() ? members : null,
      pods: this.#pods.flatMap((pod, ordinal) => (pod ? factsOf(pod, ordinal) : [])),
      nodes: NAMES.map((name) => ({ name, addresses: [name], isReady: name !== this.#dead, taints: [] })),
    };
  }
}

const LISTS = Array.from({ length: 2 ** NAMES.length }, (_, bits) => NAMES.filter((_name, at) => (bits >> at) & 1));

/** Returns what goes wrong if a change stops after some steps, and is then repeated or rolled back. */
function faultsOf(first: readonly string[], second: readonly string[], dead: string): string[] {
  return [0, 1, 2, 3, 4, 5, 6].flatMap((stepsCount) =>
    (dead === '' ? [second, first] : [second]).flatMap((last) => {
      const model = new Model(first, dead);
      if (model.upgrade(second, stepsCount).startsWith('refused')) return [];
      const attempt = model.upgrade(last, STEPS_MAX_COUNT);
      // A rollback that would both remove and replace members is refused, but the change can still be completed.
      const mustComplete = last === first && attempt.startsWith('refused: add the new machines first');
      const result = mustComplete ? model.upgrade(second, STEPS_MAX_COUNT) : attempt;
      const names = (mustComplete ? second : last).join('');
      if (result === 'done' && !model.hasLostQuorum && model.state === `${names} ${names}`) return [];
      const change = `${first.join('')} to ${second.join('')} for ${stepsCount} steps, then to ${names}`;
      return `${change}: ${result}, ${model.state}${model.hasLostQuorum ? ', quorum lost' : ''}`;
    }),
  );
}

it.for(['', 'a', 'c'])('completes or rolls back every interrupted change, with the dead machine "%s"', (dead) => {
  const faults = ['abc', 'abcd', 'abcde'].flatMap((first) =>
    LISTS.filter(({ length }) => length >= 3).flatMap((second) => faultsOf(first.split(''), second, dead)),
  );
  expect(faults).toEqual([]);
});
