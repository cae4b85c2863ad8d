/** Reports virtual addresses that no node has, and what keeps this node from steering. */
import { type AddressPlacement, type AddressStatus, problemId, type SteeringReport } from '@flotilla/shared';
import { logFailure, type Logger } from '@flotilla/shared/runtime';
import { type Finding, findingOf, RESTART_GRACE_MS } from '../../node/finding.ts';
import type { Member } from '../../node/member.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { activeSteering, allocatedIp } from '../configuration/state/index.ts';
import { type Observations, observedPlacement } from './observed-holders.ts';
import { observeAddresses, type SteeringContext } from './routes.ts';
import { addressPlacements } from './status.ts';

/** An address has no holder for a moment whenever it moves. */
const MOVE_GRACE_MS = 5_000;
/** Longer than an election, which must not make all nodes query each other. */
const OBSERVE_EVERY_MS = 3_000;
const CALLER = { role: 'viewer', actor: 'node:problems', authorization: null } as const;

export function ownFindings(state: ReadonlyState, nodeId: string, report: SteeringReport | null): Finding[] {
  if (report === null) return [];
  const { faults, neighbors } = report;
  const fields = { subject: nodeId, graceMs: RESTART_GRACE_MS };
  const found = findingOf(
    faults.map((fault) => `steering: ${fault}`),
    { code: 'steering-failing', ...fields },
  );
  found.push(
    ...report.addresses.flatMap((status) => conflictFinding(status)),
    ...lackingFindings(state, nodeId, report),
  );
  // One session is enough for the node to get traffic.
  const hasSession = neighbors.length === 0 || neighbors.some((item) => item.state === 'established');
  if (hasSession || state.drains.has(nodeId)) return found;
  return [...found, { code: 'bgp-session-down', ...fields, summary: `Node ${nodeId} has no BGP session` }];
}

function conflictFinding({ address: subject, rival }: AddressStatus): Finding[] {
  if (rival === undefined) return [];
  const summary = `Another machine, with the MAC address ${rival.mac}, claims the address ${subject}; remove it there`;
  return [{ code: 'address-conflict', subject, summary, ...(!rival.isActive && { severity: 'warning' }) }];
}

/** An allocated address needs only some nodes, and one that another program has is a problem of the address. */
function lackingFindings(state: ReadonlyState, subject: string, { addresses }: SteeringReport): Finding[] {
  const lacking = addresses.filter(
    (item) =>
      item.interface === null && item.fault !== '' && !item.foreign && allocatedIp(state, item.name) === undefined,
  );
  const texts = lacking.map(({ address, fault }) => `Node ${subject} cannot hold ${address}: ${fault}`);
  const fields = {
    code: 'node-incomplete',
    subject,
    effect: 'The address cannot fail over to it.',
    next: 'flotilla steering',
  } as const;
  return findingOf(texts, fields).map((finding) => ({ ...finding, warnings: [] }));
}

export class AddressFindings {
  readonly #member: Member;
  readonly #context: SteeringContext;
  readonly #log: Logger;
  /** What the members have on their machines. The leases of a node that does not work may have ended long ago. */
  #observations: Observations | null = null;
  #calledMs = -Infinity;
  #dueMs = 0;

  constructor(member: Member, context: SteeringContext, log: Logger) {
    this.#member = member;
    this.#context = context;
    this.#log = log;
  }

  /** Must be called several times a second while this node does not work. */
  observe(): void {
    const nowMs = performance.now();
    if (nowMs - this.#calledMs > OBSERVE_EVERY_MS) {
      this.#observations = null;
      this.#dueMs = nowMs + OBSERVE_EVERY_MS;
    }
    this.#calledMs = nowMs;
    if (nowMs < this.#dueMs || !this.#member.opened || !this.#hasAddresses) return;
    this.#dueMs = nowMs + OBSERVE_EVERY_MS;
    observeAddresses(this.#context, CALLER).then(
      (observations) => (this.#observations = observations),
      (error: unknown) => logFailure(this.#log, error, 'cannot find the holders of the virtual addresses'),
    );
  }

  list(): Finding[] {
    if (!this.#hasAddresses) return [];
    const { host, work } = this.#member;
    const observations = work.condition === 'working' ? null : this.#observations;
    return addressPlacements(host.state).flatMap((stored) =>
      addressFinding(host.state, observations === null ? stored : observedPlacement(stored, observations)),
    );
  }

  get #hasAddresses(): boolean {
    return activeSteering(this.#member.host.state).addresses.length > 0;
  }
}

function addressFinding(state: ReadonlyState, placement: AddressPlacement): Finding[] {
  const { name, address, reason, isUnserved = false, fix } = placement;
  if (!isUnserved && fix === undefined) return [];
  // Later steps contain a command that must be copied from a line of its own, so only `status` shows them.
  const firstStep = fix?.split('\n', 1) ?? [];
  const finding = {
    code: 'address-without-holder',
    subject: address,
    summary: [`No node holds the address ${address} (${name}): ${reason}.`, ...firstStep].join(' '),
    // A provider allocates an address before it adds the listeners.
    graceMs: allocatedIp(state, name) === undefined ? MOVE_GRACE_MS : RESTART_GRACE_MS,
    causeIds: [problemId('no-quorum', 'cluster')],
  } as const;
  return [
    isUnserved ? finding : { ...finding, severity: 'warning', effect: 'Clients reach it, but it does not fail over.' },
  ];
}
