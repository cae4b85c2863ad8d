/**
 * Determines how a configuration change affects listeners. New ports are tested on every node before the commit, and
 * changed listeners are checked on the nodes afterwards.
 */
import {
  type ErrorDetail,
  type PortRange,
  portsIn,
  rangeSocketCount,
  type StoredListener,
  wildcardFor,
} from '@flotilla/shared';
import {
  ADDRESSES_MAX_COUNT,
  LISTENER_ADDRESSES_MAX_COUNT,
  LISTENERS_MAX_COUNT,
  listenerIps,
  mergePatch,
  type NamedAddress,
  RANGE_SOCKETS_MAX_COUNT,
  transportOf,
  virtualIp,
} from '@flotilla/shared/schema';
import { activeSteering, readRollback } from '../features/configuration/state/index.ts';
import type { Draft } from '../host/cluster-host.ts';
import type { NodePortError } from '../rpc/peer-client.ts';
import type { ListenerPort } from '../rpc/port-check.ts';
import type { ReadonlyState } from '../state-machine/index.ts';

/** Errors that are listed for each node and listener, before the rest is summarized. */
const ERRORS_LISTED_MAX_COUNT = 3;

export interface OpenedPort extends ListenerPort {
  /** The path of the port in the request body. */
  readonly path: string;
  readonly listener: string;
}

export interface OpenedPorts {
  /** The ports of ranges come first. */
  readonly ports: readonly OpenedPort[];
  /** The sockets that all ranges need in each proxy thread after the change, or 0 if it adds none of them. */
  readonly rangeSockets: number;
}

/** The fields that determine a listener's sockets. */
interface Sockets extends PortRange {
  readonly udp: boolean;
  readonly addresses: readonly string[];
}

const NO_PORTS: OpenedPorts = { ports: [], rangeSockets: 0 };

/** Returns the ports that the change adds. Validating the listeners is left to the state machine. */
export function openedPorts(state: ReadonlyState, draft: Draft): OpenedPorts {
  if (!touchesListeners(draft)) return NO_PORTS;
  const current = activeSteering(state).addresses;
  const { listeners, virtual = current } = proposedListeners(state, draft);
  const proposed = listeners.flatMap(({ path, value }) =>
    socketsOf(value).map((sockets) => ({ ...sockets, path, listener: String(fieldsOf(value)['name']) })),
  );
  if (proposed.length === 0) return NO_PORTS;
  const stored = [...state.listeners.entries()];
  const staying = draft.type.startsWith('config.') ? [] : stored.filter(([name]) => name !== proposed[0]?.listener);
  const rangeSockets = rangeSocketCount([...proposed, ...staying.flatMap(([, item]) => socketsOf(item))]);
  // The state machine rejects such a change, and listing its ports could take very long.
  if (rangeSockets > RANGE_SOCKETS_MAX_COUNT) return NO_PORTS;
  const taken = new Set(
    stored.flatMap(([, item]) => socketsOf(item).flatMap((sockets) => portsOf(sockets, current).map(portKey))),
  );
  const added = ({ path, listener, ...sockets }: (typeof proposed)[number]): OpenedPort[] =>
    portsOf(sockets, virtual)
      .filter((item) => !taken.has(portKey(item)) && !taken.has(portKey({ port: item.port, udp: item.udp })))
      .map((item) => ({ ...item, path, listener }));
  const inRanges = proposed.filter(({ lastPort }) => lastPort !== undefined).flatMap(added);
  const single = proposed.filter(({ lastPort }) => lastPort === undefined).flatMap(added);
  return { ports: [...inRanges, ...single], rangeSockets: inRanges.length === 0 ? 0 : rangeSockets };
}

function portKey({ port, udp, address = '' }: ListenerPort): string {
  return `${udp ? 'udp' : 'tcp'}/${port}/${address}`;
}

/** Converts errors to details of the response. All ports of a range often fail, so only the first few are listed. */
export function portErrorDetails(ports: readonly OpenedPort[], errors: readonly NodePortError[]): ErrorDetail[] {
  const paths = new Map(ports.toReversed().map((port) => [portKey(port), port.path]));
  const located = errors.map((error) => ({ ...error, path: paths.get(portKey(error)) ?? 'listeners' }));
  return [...Map.groupBy(located, ({ node, path }) => `${node} ${path}`).values()].flatMap((group) =>
    group.slice(0, ERRORS_LISTED_MAX_COUNT + 1).map(({ node, path, message }, at) => {
      const isSummary = at === ERRORS_LISTED_MAX_COUNT && group.length > at + 1;
      return { path, message: `${node} ${isSummary ? `cannot open ${group.length - at} more ports` : message}` };
    }),
  );
}

const isPort = (value: unknown): value is number =>
  typeof value === 'number' && Number.isInteger(value) && value >= 1 && value <= 65_535;

/** Reads a listener that may not have been validated yet. The result is empty if the proxy needs no socket for it. */
function socketsOf(listener: unknown): Sockets[] {
  const { port, lastPort, protocol, engine, addresses } = fieldsOf(listener);
  if (engine === 'kernel' || !isPort(port)) return [];
  const isRange = isPort(lastPort) && (protocol === 'tcp' || protocol === 'udp');
  const entries = itemsOf(addresses, LISTENER_ADDRESSES_MAX_COUNT).map((item) =>
    typeof item === 'string' ? item : '',
  );
  return [{ port, ...(isRange ? { lastPort } : {}), udp: transportOf(protocol) === 'udp', addresses: entries }];
}

function portsOf(sockets: Sockets, virtual: readonly NamedAddress[]): ListenerPort[] {
  const { udp, addresses } = sockets;
  if (addresses.length === 0) return portsIn(sockets).map((port) => ({ port, udp }));
  // A wildcard stands for TCP on a virtual address. Only the nodes that cannot divert its port check it.
  const wildcards = new Map(udp ? [] : virtual.map(virtualIp).map((ip) => [ip, wildcardFor(ip, ip)]));
  // A single UDP port of a virtual address is diverted, too.
  const unchecked = new Set(udp && sockets.lastPort === undefined ? virtual.map(virtualIp) : []);
  const hosts = listenerIps({ addresses }, virtual).flatMap((ip) =>
    unchecked.has(ip) ? [] : (wildcards.get(ip) ?? ip),
  );
  return [...new Set(hosts)].flatMap((address) => portsIn(sockets).map((port) => ({ port, udp, address })));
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
function touchesListeners(draft: Draft): boolean {
  return draft.type.startsWith('config.') || draft.type.startsWith('resource.') || 'delta' in draft;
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
