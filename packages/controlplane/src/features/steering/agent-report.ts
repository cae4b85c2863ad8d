/**
 * Converts the status of the steering agent into the node's report to the cluster: the addresses that it can hold, its
 * errors and its BGP sessions.
 */
import type { SteeringReport } from '@flotilla/shared';
import { TEXT_MAX_CHARS } from '../../state-machine/index.ts';
import { STEERING_REASONS_MAX } from './limits.ts';
import type { SteeringAgentRow } from './state/tables.ts';

type AgentFacts = Omit<SteeringAgentRow, 'session' | 'sinceMs' | 'lacking'>;

/** `extraReasons` lists problems that the agent itself does not know about. */
export function agentFacts(status: SteeringReport, isLeaving: boolean, extraReasons: readonly string[]): AgentFacts {
  const { addresses, faults, secretHash, neighbors } = status;
  const addressErrors = addresses.flatMap(({ name, fault }) => (fault === '' ? [] : [`${name}: ${fault}`]));
  const cannotHoldAny = isLeaving || faults.some((fault) => fault.startsWith('cannot'));
  const foreign = addresses.flatMap((address) => (address.foreign ? [address.name] : []));
  const unreachable = addresses.flatMap((address) => (address.isUnreachable === true ? [address.name] : []));
  const drained = addresses.flatMap((address) => (address.isDrained === true ? [address.name] : []));
  // Omit the intermediate session states, which would fill the log with connection attempts while a router is down.
  const bgp = neighbors.map(({ neighbor, asn, state, since, reason }) => ({
    neighbor,
    asn,
    established: state === 'established',
    since,
    reason: truncate(reason),
  }));
  return {
    can: addresses.flatMap(({ name, interface: device }) => (device === null || cannotHoldAny ? [] : [name])),
    reasons: [...extraReasons, ...faults, ...addressErrors].slice(0, STEERING_REASONS_MAX).map(truncate),
    secretHash,
    ...(unreachable.length === 0 ? {} : { unreachable }),
    ...(drained.length === 0 ? {} : { drained }),
    ...(foreign.length === 0 ? {} : { foreign }),
    ...(bgp.length === 0 ? {} : { bgp }),
  };
}

/**
 * The report of a restarted node whose agent has not sent a status yet. `foreign` is carried over, because other
 * programs keep their addresses across the restart.
 */
export function unknownFacts({ secretHash, foreign }: SteeringAgentRow): AgentFacts {
  return { can: [], reasons: [], secretHash, ...(foreign === undefined ? {} : { foreign }) };
}

function truncate(text: string): string {
  return text.slice(0, TEXT_MAX_CHARS);
}
