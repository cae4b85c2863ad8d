/**
 * What the other nodes say of themselves: whether they are ready and which revision their proxy threads serve. Asked over
 * their own `GET /ready`, which needs no token; kept out of the log because it is a view, not a decision.
 *
 * The simplest thing that is robust: an answer is at most a second old, and one that cannot be had counts as not ready.
 */
import { Agent as HttpAgent } from 'node:http';
import { Agent as HttpsAgent } from 'node:https';
import { HttpClientError, peerTlsOptions, sendRequest } from '@flotilla/shared/runtime';
import { isPacked } from '../metrics/load.ts';
import { networkFault } from './network-error.ts';
import { type NodeTls } from './node-tls.ts';
import { peerPollMs, peerPollTimeoutMs, reasonsMaxCount } from '../limits.ts';

export interface PeerView {
  readonly reachable: boolean;
  /** In order. It may have nothing to serve yet: then it says that it is not ready, and that it is in order. */
  readonly ready: boolean;
  /** Knows what is committed: it is in touch with a quorum. */
  readonly current: boolean;
  /** It says that its disk is full, or nearly; older versions do not. */
  readonly diskFull: boolean;
  readonly activeRevision: number;
  readonly appliedIndex: number;
  readonly connections: number;
  readonly drained: boolean;
  readonly reasons: readonly string[];
  /** What it carried last; null where it does not say. */
  readonly load: RecentLoad | null;
  /** When it said so, by `performance.now`. */
  readonly atMs: number;
}

/** What a node carried in its newest step of time (metrics/load.ts): the others remember it, also when that node is gone. */
export interface RecentLoad {
  /** Counted from 1970. */
  readonly step: number;
  readonly total: readonly number[];
}

export interface PeerAddressBook {
  /** Other members with an API address. */
  (): readonly { readonly id: string; readonly api: string }[];
}

const UNREACHABLE: PeerView = {
  reachable: false,
  ready: false,
  current: false,
  diskFull: false,
  activeRevision: 0,
  appliedIndex: 0,
  connections: 0,
  drained: false,
  reasons: ['does not respond'],
  load: null,
  atMs: 0,
};
const ANSWER_MAX_BYTES = 65_536;

export class Peers {
  readonly #others: PeerAddressBook;
  readonly #views = new Map<string, PeerView>();
  readonly #tls: () => NodeTls | null;
  readonly #agent: HttpAgent | HttpsAgent;
  readonly #timer: NodeJS.Timeout;
  #closed = false;
  /** One question at a time per peer; who comes meanwhile shares its answer. */
  readonly #asking = new Map<string, Promise<PeerView>>();

  /** `tls`: the nodes' API speaks https; asked anew for each connection, since certificates are renewed. */
  constructor(others: PeerAddressBook, tls: () => NodeTls | null) {
    this.#tls = tls;
    this.#others = others;
    const shared = { keepAlive: true, maxSockets: 4 };
    if (tls() === null) {
      this.#agent = new HttpAgent(shared);
    } else {
      this.#agent = new HttpsAgent(shared);
    }
    this.#timer = setInterval(() => void this.refresh(), peerPollMs);
    this.#timer.unref();
  }

  /** The newest answer of a node. */
  view(id: string): PeerView {
    return this.#views.get(id) ?? UNREACHABLE;
  }

  /** Somebody else can take traffic, and knows the newest configuration. */
  get someoneServes(): boolean {
    return [...this.#views.values()].some(({ ready, current }) => ready && current);
  }

  async refresh(): Promise<void> {
    if (this.#closed) return;
    const others = this.#others();
    for (const id of this.#views.keys()) if (!others.some((other) => other.id === id)) this.#views.delete(id);
    await Promise.all(others.map((other) => this.#ask(other)));
  }

  /** Asks everybody now; answers what they said. A question that is under way may be answered from before, and is asked again. */
  async callRoll(): Promise<readonly (readonly [id: string, view: PeerView])[]> {
    if (this.#closed) return [];
    const askAnew = async (other: { readonly id: string; readonly api: string }) => {
      await this.#asking.get(other.id);
      return [other.id, await this.#ask(other)] as const;
    };
    return Promise.all(this.#others().map(askAnew));
  }

  close(): void {
    this.#closed = true;
    clearInterval(this.#timer);
    this.#agent.destroy();
  }

  #ask(other: { readonly id: string; readonly api: string }): Promise<PeerView> {
    const asked = this.#asking.get(other.id);
    if (asked !== undefined) return asked;
    const answer = this.#fetch(other).then((view) => {
      this.#asking.delete(other.id);
      this.#views.set(other.id, view);
      return view;
    });
    this.#asking.set(other.id, answer);
    return answer;
  }

  async #fetch({ id, api }: { readonly id: string; readonly api: string }): Promise<PeerView> {
    // One wrong address in the log must not end the control threads of all nodes.
    if (!URL.canParse(`http://${api}/`)) {
      return { ...UNREACHABLE, reasons: [`its API address "${api}" is invalid`] };
    }
    const scheme = this.#agent instanceof HttpsAgent ? 'https' : 'http';
    const tls = this.#tls();
    try {
      const { text } = await sendRequest(`${scheme}://${api}/ready?load=true`, {
        method: 'GET',
        agent: this.#agent,
        tls: tls && peerTlsOptions(tls.ca, id),
        signal: AbortSignal.timeout(peerPollTimeoutMs),
        responseMaxBytes: ANSWER_MAX_BYTES,
      });
      return parseView(text);
    } catch (error) {
      if (!(error instanceof HttpClientError)) return UNREACHABLE;
      return { ...UNREACHABLE, reasons: [`does not respond: ${whySilent(error)}`] };
    }
  }
}

function whySilent(error: HttpClientError): string {
  return error.code === 'ABORT_ERR' ? `no answer within ${peerPollTimeoutMs} ms` : networkFault(error);
}

function parseView(text: string): PeerView {
  const body = JSON.parse(text) as Partial<Record<keyof PeerView | 'operational' | 'stale', unknown>>;
  return {
    reachable: true,
    ready: body.ready === true || body.operational === true,
    current: body.stale === false,
    diskFull: body.diskFull === true,
    activeRevision: countIn(body.activeRevision),
    appliedIndex: countIn(body.appliedIndex),
    connections: countIn(body.connections),
    drained: body.drained === true,
    reasons: Array.isArray(body.reasons) ? body.reasons.slice(0, reasonsMaxCount).map(String) : [],
    load: loadIn(body.load),
    atMs: performance.now(),
  };
}

function loadIn(value: unknown): RecentLoad | null {
  const { step, total } = (value ?? {}) as Partial<Record<keyof RecentLoad, unknown>>;
  return Number.isSafeInteger(step) && isPacked(total) ? { step: step as number, total } : null;
}

/** Somebody else may answer at the address of a node, and what is told of connections goes into the log. */
function countIn(value: unknown): number {
  return Number.isSafeInteger(value) ? Math.max(0, value as number) : 0;
}
