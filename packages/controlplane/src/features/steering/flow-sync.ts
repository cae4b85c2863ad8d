/**
 * Relays flow tables between the steering agents of different nodes, because agents cannot call the nodes' APIs
 * themselves. The contents of a flow table are opaque here.
 */
import { FlotillaError, type FlowSyncResult, type SteeringPort } from '@flotilla/shared';
import type { MemberCall } from '../../rpc/peer-client.ts';
import type { ClusterHost } from '../../host/cluster-host.ts';
import { FLOW_SYNC_RETRY_MS, FLOW_SYNC_CHECK_MS, FLOW_SYNC_TIMEOUT_MS } from './limits.ts';

export interface FlowSyncOptions {
  readonly host: ClusterHost;
  readonly callMember: (id: string, call: MemberCall) => Promise<unknown>;
}

export class FlowSync {
  readonly #options: FlowSyncOptions;
  /** Pending requests to the local steering agent, by ID. */
  readonly #pending = new Map<number, (flows: FlowSyncResult) => void>();
  #lastRequestId = 0;

  constructor(options: FlowSyncOptions) {
    this.#options = options;
  }

  /** Requests the flow table of a service from the local agent. */
  readLocal(port: SteeringPort | null, service: string): Promise<FlowSyncResult> {
    if (port === null) return Promise.resolve('none');
    const id = ++this.#lastRequestId;
    return new Promise<FlowSyncResult>((resolve) => {
      this.#pending.set(id, resolve);
      setTimeout(resolve, FLOW_SYNC_TIMEOUT_MS, 'silent').unref();
      port.send({ type: 'recall', id, service });
    }).finally(() => this.#pending.delete(id));
  }

  onAgentResponse(id: number, flows: FlowSyncResult): void {
    this.#pending.get(id)?.(flows);
  }

  /**
   * Fetches the flow table of a service from a peer. Gives up after a timeout, or as soon as the peer is marked dead.
   */
  async fetchFromPeer(node: string, service: string): Promise<FlowSyncResult> {
    const { state } = this.#options.host;
    const results: FlowSyncResult[] = [];
    void this.#fetchWithRetries(node, service).then((flows) => results.push(flows));
    while (results.length === 0 && state.members.get(node)?.alive === true) await pause(FLOW_SYNC_CHECK_MS);
    return results[0] ?? 'silent';
  }

  /** Retries until the timeout, because the peer rejects requests until it learns that this node has restarted. */
  async #fetchWithRetries(node: string, service: string): Promise<FlowSyncResult> {
    const { host, callMember } = this.#options;
    const caller = { role: 'viewer', actor: host.nodeId, authorization: null } as const;
    const call: MemberCall = {
      method: 'GET',
      path: `/v1/steering/memory?service=${service}`,
      caller,
      timeoutMs: FLOW_SYNC_TIMEOUT_MS,
    };
    const endMs = performance.now() + FLOW_SYNC_TIMEOUT_MS;
    while (performance.now() < endMs) {
      try {
        return ((await callMember(node, call)) as { readonly memory: FlowSyncResult }).memory;
      } catch (error) {
        // Older versions do not have this route.
        if (error instanceof FlotillaError && error.code === 'NOT_FOUND') return 'none';
      }
      await pause(FLOW_SYNC_RETRY_MS);
    }
    return 'silent';
  }
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => void setTimeout(resolve, ms));
}
