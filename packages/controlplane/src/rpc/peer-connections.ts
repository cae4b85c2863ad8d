/**
 * Sends frequent requests to the peers over keep-alive connections. Each peer has its own agent, because Node.js does
 * not reuse a TLS connection whose identity check was given with the request.
 */
import type { Agent as HttpAgent } from 'node:http';
import { Agent as HttpsAgent } from 'node:https';
import { createSecureContext } from 'node:tls';
import { parseHostPort } from '@flotilla/shared';
import { nodeHttp, peerTlsOptions } from '@flotilla/shared/runtime';
import type { Credentials } from '../ports.ts';
import type { CallAs, Caller } from './delegated-call.ts';
import type { NodeTls, TlsFor } from './node-tls.ts';

/** The timeout closes idle connections of agents that have been replaced. */
const AGENT_OPTIONS = { keepAlive: true, timeout: 5_000 };

export interface CallingNode {
  readonly credentials: { readonly current: Credentials };
  readonly callAs: CallAs;
  readonly tls: TlsFor;
}

export interface PeerPost {
  readonly id: string;
  /** The peer's API address from the member list. */
  readonly api: string | undefined;
  readonly path: string;
  readonly body: object;
  readonly timeoutMs: number;
}

export class PeerConnections {
  readonly #node: CallingNode;
  readonly #agents = new Map<string, HttpAgent>();
  /** The credentials from which the agents were created. */
  #credentials: Credentials | null = null;

  constructor(node: CallingNode) {
    this.#node = node;
  }

  /** The number of peers that have an agent. */
  get size(): number {
    return this.#agents.size;
  }

  async post(post: PeerPost, caller: Caller): Promise<unknown> {
    const api = parseHostPort(post.api ?? '');
    if (api === null) throw new Error('its address is not known yet');
    const node = this.#node;
    return node.callAs({ ...post, api, method: 'POST', tls: node.tls(post.id), agent: this.agentFor(post.id) }, caller);
  }

  /** Closes the connections to all other nodes. */
  keepOnly(ids: readonly string[]): void {
    for (const [id, agent] of this.#agents) {
      if (ids.includes(id)) continue;
      agent.destroy();
      this.#agents.delete(id);
    }
  }

  agentFor(id: string): HttpAgent {
    // After a reload, earlier calls finish on their old agents, whose connections then time out.
    if (this.#credentials !== this.#node.credentials.current) this.#agents.clear();
    this.#credentials = this.#node.credentials.current;
    const known = this.#agents.get(id);
    // While the cluster moves to TLS, the scheme of a peer changes with its version.
    const tls = this.#node.tls(id);
    if (known !== undefined && known instanceof HttpsAgent === (tls !== null)) return known;
    const agent = this.#createAgent(id, tls);
    this.#agents.set(id, agent);
    return agent;
  }

  #createAgent(id: string, tls: NodeTls | null): HttpAgent {
    if (tls === null) return new nodeHttp.Agent(AGENT_OPTIONS);
    const { ca, ...identity } = peerTlsOptions(tls.ca, id);
    return new HttpsAgent({ ...AGENT_OPTIONS, ...identity, secureContext: createSecureContext({ ca }) });
  }
}
