/**
 * What a change of the configuration does to listeners: which ports it would open, so that they can be tried on every node
 * before anything is committed, and which listeners it changed, so that all nodes can be asked whether they serve them.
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
  /** Where the change names it. */
  readonly path: string;
  readonly listener: string;
}

/** Ports that no listener has yet. Whatever is wrong with the listeners themselves is for the state machine to say. */
export function openedPorts(state: ReadonlyState, draft: Draft): OpenedPort[] {
  if (!touchesListeners(draft)) return [];
  const present = steeringOf(state).addresses;
  const taken = new Set([...state.listeners.entries()].flatMap(([, one]) => portsOf(one, present).map(portKey)));
  const { listeners, virtual = present } = wanted(state, draft);
  return listeners.flatMap(({ path, value }) =>
    portsOf(value, virtual)
      .filter((one) => !taken.has(portKey(one)) && !taken.has(portKey({ port: one.port, udp: one.udp })))
      .map((one) => ({ ...one, path, listener: String(fieldsOf(value)['name']) })),
  );
}

export function portKey({ port, udp, address = '' }: ListenerPort): string {
  return `${udp ? 'udp' : 'tcp'}/${port}/${address}`;
}

/** The sockets that the proxy needs for a listener, which may not have been validated yet. */
function portsOf(listener: unknown, virtual: readonly NamedAddress[]): ListenerPort[] {
  const { port, protocol, engine, addresses } = fieldsOf(listener);
  // The kernel serves it without opening it.
  if (engine === 'kernel') return [];
  if (typeof port !== 'number' || !Number.isInteger(port) || port < 1 || port > 65_535) return [];
  const udp = transportOf(protocol) === 'udp';
  if (!Array.isArray(addresses) || addresses.length === 0) return [{ port, udp }];
  const entries = addresses.slice(0, LISTENER_ADDRESSES_MAX_COUNT).filter((one) => typeof one === 'string');
  // TCP on a virtual address needs a wildcard socket.
  const wildcards = new Map(udp ? [] : virtual.map(virtualIp).map((ip) => [ip, wildcardFor(ip, ip)]));
  const hosts = listenerIps({ addresses: entries }, virtual).map((ip) => wildcards.get(ip) ?? ip);
  return [...new Set(hosts)].map((address) => ({ port, udp, address }));
}

interface Wanted {
  readonly listeners: readonly { readonly path: string; readonly value: unknown }[];
  /** Absent if the change leaves the virtual addresses alone. */
  readonly virtual?: readonly NamedAddress[];
}

function wanted(state: ReadonlyState, draft: Draft): Wanted {
  switch (draft.type) {
    case 'config.replace':
      return inDocument(draft.document);
    case 'config.rollback':
      return inDocument(readRollback(state, draft));
    case 'resource.put':
      return { listeners: draft.kind === 'listener' ? [{ path: 'port', value: named(draft.name, draft.value) }] : [] };
    case 'resource.patch': {
      const present = draft.kind === 'listener' ? state.listeners.get(draft.name) : undefined;
      return { listeners: present === undefined ? [] : [{ path: 'port', value: mergePatch(present, draft.patch) }] };
    }
    default:
      return { listeners: [] };
  }
}

function named(name: string, value: unknown): unknown {
  return typeof value === 'object' && value !== null ? { name, ...value } : value;
}

function inDocument(document: unknown): Wanted {
  const { listeners, steering } = fieldsOf(document);
  const virtual = itemsOf(fieldsOf(steering)['addresses'], ADDRESSES_MAX_COUNT).flatMap((one) => {
    const { name, address } = fieldsOf(one);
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

/** False for changes that never touch a listener, which are the frequent ones. */
export function touchesListeners(draft: Draft): boolean {
  return draft.type.startsWith('config.') || draft.type.startsWith('resource.');
}

/** The listeners now; null for changes that never touch any. */
export function listenersBefore(state: ReadonlyState, draft: Draft): ListenerRows | null {
  return touchesListeners(draft) ? new Map(state.listeners.entries()) : null;
}

/** Names of those that are new or other ones: rows that did not change are the same objects. */
export function changedListeners(before: ListenerRows | null, state: ReadonlyState): string[] {
  if (before === null) return [];
  return [...state.listeners.entries()].filter(([name, row]) => before.get(name) !== row).map(([name]) => name);
}
