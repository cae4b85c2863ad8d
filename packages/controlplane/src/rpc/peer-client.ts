/**
 * Questions to the other nodes' APIs on behalf of a caller: one node, or all living ones at once.
 */
import { errorText, FlotillaError, parseHostPort, type PortError, type ServedResponse } from '@flotilla/shared';
import { nodeCallTimeoutMs, portCheckTimeoutMs, servedListenersMax, servedSlackMs } from '../limits.ts';
import type { ClusterHost } from '../host/cluster-host.ts';
import type { CallAs, Caller } from './delegated-call.ts';
import type { NodeTls } from './node-tls.ts';
import { type ListenerPort, portParameter } from './port-check.ts';
import { servedByOthers, type ServedQuestion } from './served.ts';

export interface MemberCall {
  readonly method: 'GET' | 'POST';
  readonly path: string;
  readonly caller: Caller;
  /** Of a POST; default: an empty one. */
  readonly body?: object;
  readonly timeoutMs?: number;
}

export interface NodePortFault extends PortError {
  readonly node: string;
}

export interface PeerClientOptions {
  readonly host: () => ClusterHost;
  readonly tls: () => NodeTls | null;
  readonly callAs: CallAs;
  /** Of this node. */
  readonly portFaults: (ports: readonly ListenerPort[]) => Promise<readonly PortError[]>;
}

export class PeerClient {
  readonly #options: PeerClientOptions;

  constructor(options: PeerClientOptions) {
    this.#options = options;
  }

  /** What that node answers; its error, where it is one. Throws UNREACHABLE where it does not answer. */
  async ask(id: string, call: MemberCall): Promise<unknown> {
    const { method, path, caller, timeoutMs = nodeCallTimeoutMs } = call;
    const row = this.#options.host().state.members.get(id);
    if (row === undefined) throw new FlotillaError('NOT_FOUND', `${id} is not a member`);
    const api = parseHostPort(row.api);
    if (api === null) throw new FlotillaError('CONFLICT', `this node does not know the address of ${id} yet`);
    const body = method === 'POST' ? (call.body ?? {}) : null;
    const tls = this.#options.tls();
    const asked = this.#options.callAs({ api, id, method, path, tls, body, timeoutMs }, caller);
    return asked.catch((error: unknown) => {
      if (error instanceof FlotillaError) throw error;
      throw new FlotillaError('UNREACHABLE', `${id} at ${row.api} does not respond: ${errorText(error)}`);
    });
  }

  /** Of all living nodes, this one included. Who does not say in time is left out: it tells when it follows. */
  async portFaults(ports: readonly ListenerPort[], caller: Caller): Promise<readonly NodePortFault[]> {
    const named = (node: string, faults: readonly PortError[]) => faults.map((fault) => ({ ...fault, node }));
    const path = `/v1/ports?${ports.map(portParameter).join('&')}`;
    const call = { method: 'GET', path, caller, timeoutMs: portCheckTimeoutMs } as const;
    const host = this.#options.host();
    const asked = livingOthers(host).map(async (id) => {
      const answer = await this.ask(id, call).catch(() => ({ items: [] }));
      return named(id, (answer as { readonly items: readonly PortError[] }).items);
    });
    const own = this.#options.portFaults(ports).then((faults) => named(host.nodeId, faults));
    return (await Promise.all([own, ...asked])).flat();
  }

  /** Whether the others serve it. */
  served(question: ServedQuestion, caller: Caller): Promise<ServedResponse[]> {
    const { revision, listeners, timeoutMs: withinMs } = question;
    const host = this.#options.host();
    const isMany = listeners.length > servedListenersMax;
    const named = isMany ? '&allListeners=true' : listeners.map((name) => `&listener=${name}`).join('');
    const ask = (id: string, timeoutMs: number) => {
      const path = `/v1/served?revision=${revision}&timeoutMs=${timeoutMs}${named}`;
      const call = { method: 'GET', path, caller, timeoutMs: timeoutMs + servedSlackMs } as const;
      return this.ask(id, call) as Promise<ServedResponse>;
    };
    const isAlive = (id: string) => host.state.members.get(id)?.alive === true;
    return servedByOthers({ others: livingOthers(host), ask, isAlive }, performance.now() + withinMs);
  }
}

function livingOthers({ state, nodeId }: ClusterHost): string[] {
  return [...state.members.entries()].filter(([id, { alive }]) => alive && id !== nodeId).map(([id]) => id);
}
