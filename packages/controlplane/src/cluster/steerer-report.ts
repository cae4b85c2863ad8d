/** What a node tells the cluster of the process beside it: which addresses it can hold, what it lacks, and its sessions with routers. */
import type { SteeringReport } from '@flotilla/shared';
import { steeringReasonsMax } from '../limits.ts';
import { type SteererRow, TEXT_MAX_CHARS } from '../state/index.ts';

type SteererFacts = Omit<SteererRow, 'session' | 'sinceMs'>;

/** `more`: faults that the process does not know of. */
export function steererFacts(status: SteeringReport, isLeaving: boolean, more: readonly string[]): SteererFacts {
  const { addresses, faults, secretHash, neighbors } = status;
  const own = addresses.flatMap(({ name, fault }) => (fault === '' ? [] : [`${name}: ${fault}`]));
  const cannot = isLeaving || faults.some((fault) => fault.startsWith('cannot'));
  const foreign = addresses.flatMap((one) => (one.foreign ? [one.name] : []));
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
