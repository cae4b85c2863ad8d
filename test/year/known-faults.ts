/** The faults of the product that are known and not yet repaired. They are counted, but do not fail a run. */
import type { Violation } from './rules.ts';

const isIn = ({ step }: Violation, ...names: string[]): boolean => names.includes(step.name);
const ROLLOUTS = ['deploy', 'deploy broken', 'shift'];

export const KNOWN_FAULTS: Readonly<Record<string, (violation: Violation) => boolean>> = {
  // ---- pools ----
  'a pool drops servers that work if DNS returns only some of them': (it) =>
    it.app?.features.discovery === 'some' && /logged out.* from another server/.test(it.text),
  'the learned limit starves servers that have no workers': (it) => isIn(it, 'surge') && it.rule === 'transparent',

  // ---- rollouts ----
  'the errors that one bot provokes stop a sound release': (it) =>
    it.app?.spec.robots === 'bot' && /^deploy exits with 1: .*requests.* failed/.test(it.text),
  'a 404 is repeated on the other release, whose cookie ends the login': (it) =>
    it.app?.steps.slice(-3).some(({ name }) => ROLLOUTS.includes(name)) === true &&
    /logged out.* from their own server/.test(it.text),
  'a rollout finishes although one kind of request fails': (it) =>
    ['slow', 'cart', 'sockets'].includes(it.step.options[0] ?? '') && /^(deploy|shift) exits with 0/.test(it.text),
};
