/**
 * Learns from the other nodes which connections they remember: when this node starts, when its rules were lost, after a partition, and
 * from time to time. In between, copies of packets tell of connections that begin and end.
 */
import type { KernelRecall, KernelService } from '@flotilla/shared';
import { type FlowMap, listFlows, putFlows } from './flow-store.ts';
import { ASK_AGAIN_MS, ASK_REST_RATIO, ASKED_PER_IDLE_COUNT, CLOSING_S } from './limits.ts';
import { type Flow, type Flows, isNews, LIFE_PARTS, packMemory, readMemory } from './memory.ts';
import { flowsName, keyOf } from './rule-names.ts';
import type { Transition } from './transition.ts';

export interface ExchangeOptions {
  readonly table: string;
  readonly nowMs: () => number;
  /** Never throws. */
  readonly ask: (node: string, service: string) => Promise<KernelRecall>;
  /** Rules have to follow what was learned. */
  readonly onLearned: () => Promise<void>;
}

/** A listener whose rules are loaded. */
export interface Remembered {
  readonly service: KernelService;
  readonly transition: Transition;
}

export class Exchange {
  readonly #options: ExchangeOptions;
  /** When a listener is asked for next. */
  readonly #nextMs = new Map<string, number>();
  /** The last question for each listener. */
  readonly #asking = new Map<string, Promise<void>>();
  /** One list serves all who ask meanwhile. */
  readonly #listing = new Map<string, Promise<Flows | null>>();
  /** One after the other: each looks at what is there. */
  #keeping: Promise<unknown> = Promise.resolve();

  constructor(options: ExchangeOptions) {
    this.#options = options;
  }

  /** What this node knew is gone, or it has missed something. */
  askAgain(): void {
    this.#nextMs.clear();
  }

  /** For another node. */
  async recall({ service, transition }: Remembered): Promise<KernelRecall> {
    const flows = transition.isLearning ? await this.#list(service) : new Map<number, Flow>();
    if (flows === null) return 'silent';
    return packMemory(transition.history(this.#options.nowMs()), withoutEnded(flows, service));
  }

  /** Asks for those whose turn it is; resolves when all have answered. */
  async learn(all: readonly Remembered[], peers: readonly string[]): Promise<void> {
    for (const one of all) {
      const key = keyOf(one.service);
      if (this.#options.nowMs() >= (this.#nextMs.get(key) ?? 0)) this.#asking.set(key, this.#ask(one, peers));
      // Also where somebody else has just asked.
      await this.#asking.get(key);
    }
  }

  async #ask(one: Remembered, peers: readonly string[]): Promise<void> {
    const key = keyOf(one.service);
    const startMs = this.#options.nowMs();
    // Until there is an answer: whoever looks meanwhile does not ask, too.
    this.#nextMs.set(key, startMs + ASK_AGAIN_MS);
    const answers = await Promise.all(peers.map((node) => this.#learnFrom(node, one)));
    if (answers.includes('silent')) return;
    this.#nextMs.set(key, this.#nextAfter(startMs, one.service));
    if (!answers.includes('some')) await this.#stopLearning(one);
  }

  /** Where nothing is left to remember, questions are answered without a list from the kernel. */
  async #stopLearning({ service, transition }: Remembered): Promise<void> {
    if (!transition.isLearning || !transition.isSettled) return;
    const flows = await this.#list(service);
    if (flows?.size === 0 && transition.isSettled) transition.isLearning = false;
  }

  /** Soon, since copies of packets can get lost, but long lists more seldom; in any case before a silent connection is forgotten. */
  #nextAfter(startMs: number, { idleMs }: KernelService): number {
    const tookMs = this.#options.nowMs() - startMs;
    return startMs + Math.min(idleMs / ASKED_PER_IDLE_COUNT, Math.max(ASK_AGAIN_MS, tookMs * ASK_REST_RATIO));
  }

  /** Each answer counts as soon as it comes: others may take long. */
  async #learnFrom(node: string, { service, transition }: Remembered): Promise<'some' | 'none' | 'silent'> {
    const answer = await this.#options.ask(node, keyOf(service));
    const memory = readMemory(answer);
    if (memory === null) return answer === 'none' ? 'none' : 'silent';
    if (transition.adopt(memory.history, this.#options.nowMs())) await this.#options.onLearned();
    if (memory.flows.size === 0) return 'none';
    transition.isLearning = true;
    const isKept = this.#keeping.then(() => this.#keep(service, memory.flows));
    this.#keeping = isKept;
    return (await isKept) ? 'some' : 'silent';
  }

  async #keep(service: KernelService, told: Flows): Promise<boolean> {
    const known = await this.#list(service);
    if (known === null) return false;
    const news = new Map([...told].filter(([client, flow]) => isNews(flow, known.get(client))));
    return putFlows(this.#mapOf(service), news, known);
  }

  #list(service: KernelService): Promise<Flows | null> {
    const key = keyOf(service);
    const listing = this.#listing.get(key) ?? listFlows(this.#mapOf(service));
    this.#listing.set(key, listing);
    return listing.finally(() => this.#listing.delete(key));
  }

  #mapOf(service: KernelService): FlowMap {
    const { isV6, idleMs } = service;
    return { table: this.#options.table, name: flowsName(service), isV6, idleMs };
  }
}

/**
 * By the time such a connection has reached the node that asks, its client may use the port for a new one, which would then be sent to
 * the backend of the old one. They are known by the little time they have left, where that of others is much longer.
 */
function withoutEnded(flows: Flows, { protocol, idleMs }: KernelService): Flows {
  const endedLife = Math.ceil(((CLOSING_S * 1_000) / idleMs) * LIFE_PARTS);
  if (protocol !== 'tcp' || endedLife > LIFE_PARTS / ASKED_PER_IDLE_COUNT) return flows;
  return new Map([...flows].filter(([, { life }]) => life > endedLife));
}
