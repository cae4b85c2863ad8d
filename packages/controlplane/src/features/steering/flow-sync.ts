/**
 * Passes on what the kernels of the nodes remember of connections: the processes beside the nodes cannot call the nodes' APIs. What a
 * memory says is theirs to judge.
 */
import { FlotillaError, type FlowSyncResult, type SteeringPort } from '@flotilla/shared';
import type { MemberCall } from '../../rpc/peer-client.ts';
import type { ClusterHost } from '../../host/cluster-host.ts';
import { recallAgainMs, recallLookMs, recallMaxMs } from '../../limits.ts';

export interface FlowSyncOptions {
  readonly host: ClusterHost;
  readonly askMember: (id: string, call: MemberCall) => Promise<unknown>;
}

export class FlowSync {
  readonly #options: FlowSyncOptions;
  /** Questions to the process beside this node. */
  readonly #open = new Map<number, (memory: FlowSyncResult) => void>();
  #questions = 0;

  constructor(options: FlowSyncOptions) {
    this.#options = options;
  }

  /** What this node remembers. */
  own(port: SteeringPort | null, service: string): Promise<FlowSyncResult> {
    if (port === null) return Promise.resolve('none');
    const id = ++this.#questions;
    return new Promise<FlowSyncResult>((resolve) => {
      this.#open.set(id, resolve);
      setTimeout(resolve, recallMaxMs, 'silent').unref();
      port.send({ type: 'recall', id, service });
    }).finally(() => this.#open.delete(id));
  }

  answered(id: number, memory: FlowSyncResult): void {
    this.#open.get(id)?.(memory);
  }

  /** What another node remembers; asked for while it lives, within a bounded time. */
  async ask(node: string, service: string): Promise<FlowSyncResult> {
    const { state } = this.#options.host;
    const heard: FlowSyncResult[] = [];
    void this.#insist(node, service).then((memory) => heard.push(memory));
    while (heard.length === 0 && state.members.get(node)?.alive === true) await pause(recallLookMs);
    return heard[0] ?? 'silent';
  }

  /** It may not know yet that this node has started again, and refuse it until then. */
  async #insist(node: string, service: string): Promise<FlowSyncResult> {
    const { host, askMember } = this.#options;
    const caller = { role: 'viewer', actor: host.nodeId, authorization: null } as const;
    const call: MemberCall = {
      method: 'GET',
      path: `/v1/steering/memory?service=${service}`,
      caller,
      timeoutMs: recallMaxMs,
    };
    const endMs = performance.now() + recallMaxMs;
    while (performance.now() < endMs) {
      try {
        return ((await askMember(node, call)) as { readonly memory: FlowSyncResult }).memory;
      } catch (error) {
        // An older version.
        if (error instanceof FlotillaError && error.code === 'NOT_FOUND') return 'none';
      }
      await pause(recallAgainMs);
    }
    return 'silent';
  }
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => void setTimeout(resolve, ms));
}
