/** What a node tells the cluster of the process beside it: which addresses it can hold, what it lacks, and its sessions with routers. */
import type { SteeringReport } from '@flotilla/shared';
import { steeringReasonsMax } from '../../limits.ts';
import { type SteererRow, TEXT_MAX_CHARS } from '../../state-machine/index.ts';

/** From this feature level on, reports have `unreachable` and `drained`. */
const NETWORK_FACTS_LEVEL = 5;

type SteererFacts = Omit<SteererRow, 'session' | 'sinceMs'>;

/** `more`: faults that the process does not know of. */
export function steererFacts(
  status: SteeringReport,
  isLeaving: boolean,
  more: readonly string[],
  level: number,
): SteererFacts {
  const { addresses, faults, secretHash, neighbors } = status;
  const own = addresses.flatMap(({ name, fault }) => (fault === '' ? [] : [`${name}: ${fault}`]));
  const cannot = isLeaving || faults.some((fault) => fault.startsWith('cannot'));
  const foreign = addresses.flatMap((one) => (one.foreign ? [one.name] : []));
  const isKnown = level >= NETWORK_FACTS_LEVEL;
  const unreachable = addresses.flatMap((one) => (isKnown && one.isUnreachable === true ? [one.name] : []));
  const drained = addresses.flatMap((one) => (isKnown && one.isDrained === true ? [one.name] : []));
  // Without the steps of each attempt, which would fill the log while a router is away.
  const bgp = neighbors.map(({ neighbor, asn, state, since, reason }) => ({
    neighbor,
    asn,
    established: state === 'established',
    since,
    reason: short(reason),
  }));
  return {
    can: addresses.flatMap(({ name, interface: device }) => (device === null || cannot ? [] : [name])),
    reasons: [...more, ...faults, ...own].slice(0, steeringReasonsMax).map(short),
    secretHash,
    ...(unreachable.length === 0 ? {} : { unreachable }),
    ...(drained.length === 0 ? {} : { drained }),
    ...(foreign.length === 0 ? {} : { foreign }),
    ...(bgp.length === 0 ? {} : { bgp }),
  };
}

/** Of a new run whose process has not said anything yet. Another program keeps its addresses, whatever the node does. */
export function unknownFacts({ secretHash, foreign }: SteererRow): SteererFacts {
  return { can: [], reasons: [], secretHash, ...(foreign === undefined ? {} : { foreign }) };
}

function short(text: string): string {
  return text.slice(0, TEXT_MAX_CHARS);
}
