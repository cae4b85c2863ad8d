/**
 * Determines how a configuration change affects listeners. New ports are tested on every node before the commit, and
 * changed listeners are checked on the nodes afterwards.
 */
import { type StoredListener, wildcardFor } from '@flotilla/shared';
import {
  ADDRESSES_MAX_COUNT,
  LISTENER_ADDRESSES_MAX_COUNT,
  LISTENERS_MAX_COUNT,
  listenerIps,
  mergePatch,
  type NamedAddress,
  transportOf,
  virtualIp,
} from '@flotilla/shared/schema';
import type { Draft } from '../host/cluster-host.ts';
import type { ListenerPort } from '../rpc/port-check.ts';
import { readRollback, type ReadonlyState, steeringOf } from '../state-machine/index.ts';

export interface OpenedPort extends ListenerPort {
  /** The path of the port in the request body. */
  readonly path: string;
  readonly listener: string;
}

/** Returns the ports that the change adds. Validating the listeners is left to the state machine. */
export function openedPorts(state: ReadonlyState, draft: Draft): OpenedPort[] {
  if (!touchesListeners(draft)) return [];
  const current = steeringOf(state).addresses;
  const taken = new Set([...state.listeners.entries()].flatMap(([, item]) => portsOf(item, current).map(portKey)));
  const { listeners, virtual = current } = proposedListeners(state, draft);
  return listeners.flatMap(({ path, value }) =>
    portsOf(value, virtual)
      .filter((item) => !taken.has(portKey(item)) && !taken.has(portKey({ port: item.port, udp: item.udp })))
      .map((item) => ({ ...item, path, listener: String(fieldsOf(value)['name']) })),
  );
}

export function portKey({ port, udp, address = '' }: ListenerPort): string {
  return `${udp ? 'udp' : 'tcp'}/${port}/${address}`;
}

/** The sockets that the proxy needs for a listener, which may not have been validated yet. */
function portsOf(listener: unknown, virtual: readonly NamedAddress[]): ListenerPort[] {
  const { port, protocol, engine, addresses } = fieldsOf(listener);
  // The kernel engine needs no socket.
  if (engine === 'kernel') return [];
  if (typeof port !== 'number' || !Number.isInteger(port) || port < 1 || port > 65_535) return [];
  const udp = transportOf(protocol) === 'udp';
  if (!Array.isArray(addresses) || addresses.length === 0) return [{ port, udp }];
  const entries = addresses.slice(0, LISTENER_ADDRESSES_MAX_COUNT).filter((item) => typeof item === 'string');
  // TCP on a virtual address needs a wildcard socket.
  const wildcards = new Map(udp ? [] : virtual.map(virtualIp).map((ip) => [ip, wildcardFor(ip, ip)]));
  const hosts = listenerIps({ addresses: entries }, virtual).map((ip) => wildcards.get(ip) ?? ip);
  return [...new Set(hosts)].map((address) => ({ port, udp, address }));
}

interface ProposedListeners {
  readonly listeners: readonly { readonly path: string; readonly value: unknown }[];
  /** Absent if the change leaves the virtual addresses alone. */
  readonly virtual?: readonly NamedAddress[];
}

function proposedListeners(state: ReadonlyState, draft: Draft): ProposedListeners {
  switch (draft.type) {
    case 'config.replace':
      return inDocument(draft.document);
    case 'config.rollback':
      return inDocument(readRollback(state, draft));
    case 'resource.put':
      return { listeners: draft.kind === 'listener' ? [{ path: 'port', value: named(draft.name, draft.value) }] : [] };
    case 'resource.patch': {
      const current = draft.kind === 'listener' ? state.listeners.get(draft.name) : undefined;
      return { listeners: current === undefined ? [] : [{ path: 'port', value: mergePatch(current, draft.patch) }] };
    }
    default:
      return { listeners: [] };
  }
}

function named(name: string, value: unknown): unknown {
  return typeof value === 'object' && value !== null ? { name, ...value } : value;
}

function inDocument(document: unknown): ProposedListeners {
  const { listeners, steering } = fieldsOf(document);
  const virtual = itemsOf(fieldsOf(steering)['addresses'], ADDRESSES_MAX_COUNT).flatMap((item) => {
    const { name, address } = fieldsOf(item);
    return typeof name === 'string' && typeof address === 'string' ? [{ name, address }] : [];
  });
  const all = itemsOf(listeners, LISTENERS_MAX_COUNT);
  return { listeners: all.map((value, at) => ({ path: `listeners[${at}].port`, value })), virtual };
}

function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : {};
}

function itemsOf(value: unknown, maxCount: number): unknown[] {
  return Array.isArray(value) ? value.slice(0, maxCount) : [];
}

export type ListenerRows = ReadonlyMap<string, StoredListener>;

/** Returns false for command types that never affect listeners, which include the most frequent ones. */
export function touchesListeners(draft: Draft): boolean {
  return draft.type.startsWith('config.') || draft.type.startsWith('resource.');
}

/** Returns the current listeners, or null if the change cannot affect them. */
export function listenersBefore(state: ReadonlyState, draft: Draft): ListenerRows | null {
  return touchesListeners(draft) ? new Map(state.listeners.entries()) : null;
}

/** Returns the names of new and changed listeners. Unchanged rows keep their object identity. */
export function changedListeners(before: ListenerRows | null, state: ReadonlyState): string[] {
  if (before === null) return [];
  return [...state.listeners.entries()].filter(([name, row]) => before.get(name) !== row).map(([name]) => name);
}
