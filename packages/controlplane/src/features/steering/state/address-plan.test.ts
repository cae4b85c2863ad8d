/** Property test: address placement converges after any sequence of node events, and planning again changes nothing. */
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { LEVEL_OF } from '@flotilla/shared';
import { rounds } from '@flotilla/shared/testing';
import { addressLease, planAddresses } from './address-plan.ts';
import { hasSteadyAddresses, heldDownMs, isNewcomer } from './standings.ts';
import { TestLog } from '../../../state-machine/testing/log.ts';

const NODES = ['n1', 'n2', 'n3', 'n4'];
const STEP_MS = 500;
/** Enough rounds for the nodes to settle, which takes 3 s, and for the addresses to move one at a time. */
const ROUNDS_MAX_COUNT = 60;

const node = fc.constantFrom(...NODES);
const addresses = fc.array(
  fc.record({
    prefer: fc.uniqueArray(node, { maxLength: 2 }),
    /** The nodes that cannot hold the address. */
    cannot: fc.uniqueArray(node, { maxLength: 2 }),
  }),
  { minLength: 1, maxLength: 12 },
);
const events = fc.array(
  fc.record({ node, what: fc.constantFrom('come', 'leave', 'ready', 'unready', 'drain', 'undrain') }),
  { maxLength: 6 },
);

const LEVELS = [LEVEL_OF.steadyAddresses - 1, LEVEL_OF.steadyAddresses];

it.each(LEVELS)(
  'converges to an even placement that respects preferences after any node events at level %i',
  (level) => {
    fc.assert(
      fc.property(addresses, events, (wanted, happened) => {
        const log = new TestLog(level);
        log.join(...NODES);
        const list = wanted.map(({ prefer }, at) => ({ name: `a${at}`, address: `10.0.0.${at + 1}/24`, prefer }));
        log.run({ type: 'config.replace', document: { steering: { addresses: list } } });
        const can = (id: string) => list.flatMap(({ name }, at) => (wanted[at]?.cannot.includes(id) ? [] : [name]));
        const report = (id: string) =>
          log.run({ type: 'steerer.report', id, session: id, can: can(id), reasons: [], secretHash: 'aa' });
        for (const id of NODES) report(id);
        const holders = () =>
          list.map(({ name, address }) => [name, log.state.leases.get(addressLease(address))?.holder ?? null] as const);
        const converge = (): void => {
          let moves = 0;
          let stableRounds = 0;
          const movedAt = new Map<string, number>();
          for (let round = 0; round < ROUNDS_MAX_COUNT && stableRounds < 8; round++) {
            log.pass(STEP_MS);
            const rows = [...log.state.leases.entries()];
            log.run({ type: 'lease.renew', items: rows.map(([name, { token }]) => ({ name, token })) });
            log.run({ type: 'tick' });
            const plan = planAddresses(log.state);
            const due = holders().filter(([name, holder]) => holder !== null && (plan.get(name) ?? holder) !== holder);
            // Holders release independently of each other, so pick fairly: no address waits forever behind another.
            const [next] = due.toSorted(([a], [b]) => (movedAt.get(a) ?? -1) - (movedAt.get(b) ?? -1));
            stableRounds = next === undefined ? stableRounds + 1 : 0;
            if (next === undefined) continue;
            moves++;
            movedAt.set(next[0], round);
            const { address = '' } = list.find(({ name }) => name === next[0]) ?? {};
            const { token = 0 } = log.state.leases.get(addressLease(address)) ?? {};
            log.run({ type: 'lease.release', name: addressLease(address), token, link: '' });
          }
          expect(stableRounds, 'the placement does not converge').toBe(8);
          expect(moves, 'moves').toBeLessThanOrEqual(2 * list.length);
          expect(Object.fromEntries(planAddresses(log.state))).toEqual(Object.fromEntries(holders()));

          const { steerers, members, drains } = log.state;
          const eligible = NODES.filter((id) => steerers.has(id) && members.get(id)?.ready === true && !drains.has(id));
          const held = new Map(holders());
          const load = (id: unknown) => [...held.values()].filter((holder) => holder === id).length;
          for (const { name, prefer } of list) {
            const able = eligible.filter((id) => can(id).includes(name) && heldDownMs(log.state, id) === 0);
            const preferred = prefer.find((id) => able.includes(id));
            expect(held.get(name), name).toBe(preferred ?? held.get(name));
            const targets = able.filter((id) => !hasSteadyAddresses(log.state) || isNewcomer(log.state, id));
            for (const id of prefer.length === 0 ? targets : [])
              expect(load(held.get(name)) - load(id), name).toBeLessThan(2);
          }
        };
        converge();
        for (const { node: id, what } of happened) {
          if (what === 'come') report(id);
          else if (what === 'leave') log.run({ type: 'steerer.leave', id, session: id });
          else if (what === 'drain') log.run({ type: 'drain.set', id, force: true });
          else if (what === 'undrain') log.run({ type: 'drain.cancel', id });
          else log.run({ type: 'member.status', id, ready: what === 'ready', reasons: [] });
          converge();
        }
      }),
      { numRuns: rounds(12, 200), interruptAfterTimeLimit: 15_000, markInterruptAsFailure: false },
    );
  },
);
