/**
 * Corrects the status of the virtual addresses on a node whose replicated state is frozen, as it is without a quorum.
 * The leases in that state may have ended long ago, so only the nodes themselves know what is on their interfaces.
 */
import type { AddressPlacement, MemberStatus, OwnAddress } from '@flotilla/shared';
import { majorityOf } from '@flotilla/shared/spare';

export interface Observations {
  /** The node that makes the report. */
  readonly nodeId: string;
  readonly members: readonly Pick<MemberStatus, 'id' | 'voter' | 'alive' | 'witness'>[];
  /** The addresses of each member that has responded. */
  readonly reports: ReadonlyMap<string, readonly OwnAddress[]>;
  /** True if a database, and not a majority of the members, stores the log. */
  readonly hasStore: boolean;
}

const listed = (ids: readonly string[], word: 'and' | 'or'): string =>
  ids.length > 1 ? `${ids.slice(0, -1).join(', ')} ${word} ${ids.at(-1)}` : ids.join();

export function observedPlacement(stored: AddressPlacement, observations: Observations): AddressPlacement {
  const { name, address, mode } = stored;
  const { members, reports } = observations;
  const own = [...reports].flatMap(([id, items]) =>
    items.filter((item) => item.name === name).map((item) => ({ id, ...item })),
  );
  const holders = own.filter(({ held }) => held).map(({ id }) => id);
  const placement = { name, address, mode, holders, since: null, token: null, movingTo: null, former: null };
  if (holders.length > 0) return { ...placement, reason: 'reported by the node itself' };
  const foreign = own.find((item) => item.foreign);
  if (foreign !== undefined) {
    const fix = `${quorumStep(observations)}\nUntil then, leave the address where it is, because no node could take it.`;
    return { ...placement, reason: `another program has it on the machine of ${foreign.id}`, fix };
  }
  const unknown = members.filter(({ id, witness }) => !witness && !reports.has(id)).map(({ id }) => id);
  const doubt =
    unknown.length === 0 ? '' : `, unless ${listed(unknown, 'or')} still runs where this node cannot see it`;
  const host = mode === 'single' ? own.find((item) => item.interface !== null) : undefined;
  const steps = [quorumStep(observations)];
  if (host !== undefined) {
    const condition = unknown.length === 0 ? '' : `, and you are sure that ${listed(unknown, 'and')} cannot hold it`;
    steps.push(
      `If that takes too long${condition}, run on ${host.id}: sudo ip address add ${address} dev ${host.interface}`,
      'Delete it again when the quorum is back, because it does not fail over.',
    );
  }
  return { ...placement, reason: `no node has it${doubt}`, isUnserved: true, fix: steps.join('\n') };
}

/** Restoring the quorum is the only step that can neither lose a change nor put an address on two machines. */
function quorumStep({ nodeId, members, reports, hasStore }: Observations): string {
  if (hasStore) return 'Restore the connection to the database that stores the log.';
  const voters = members.filter(({ voter }) => voter);
  const down = voters.filter(({ id, alive }) => id !== nodeId && !alive && !reports.has(id)).map(({ id }) => id);
  const neededCount = majorityOf(voters.length) - (voters.length - down.length);
  if (neededCount <= 0) return 'Enough voters are running. Check their disks, and the Raft port between them.';
  if (neededCount === 1) return `Start ${listed(down, 'or')}, which restores the quorum.`;
  return `Start ${neededCount === down.length ? '' : `${neededCount} of `}${listed(down, 'and')}, which restores the quorum.`;
}
