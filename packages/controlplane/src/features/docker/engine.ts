/** A client for the six requests of the Docker Engine API that the provider needs. All of them only read. */
import type { Agent, IncomingMessage } from 'node:http';
import { connect } from 'node:net';
import { nodeHttp, openRequest, sendRequest } from '@flotilla/shared/runtime';
import { currentSocket } from './socket.ts';

/** The minor number of the newest API version 1.x whose fields this client was written for. */
const KNOWN_MINOR_VERSION = 44;
const RESPONSE_MAX_BYTES = 64 * 1024 * 1024;
/** An event repeats all labels of its container. */
const EVENT_MAX_CHARS = 4 * 1024 * 1024;
const QUOTE_MAX_CHARS = 200;

/** The engine filters these itself, because each run of a container's health check causes three other events. */
const EVENT_FILTERS = {
  type: ['container', 'network'],
  event: 'start kill die destroy pause unpause rename health_status connect disconnect'.split(' '),
};

export interface PortBinding {
  readonly PrivatePort: number;
  readonly Type: string;
  /** Absent if the port is exposed but not published. */
  readonly PublicPort?: number;
  readonly IP?: string;
}

export interface NetworkAttachment {
  readonly IPAddress?: string;
  readonly GlobalIPv6Address?: string;
}

/** An item of `GET /containers/json`. The engine sends null for empty lists and maps. */
export interface ContainerSummary {
  readonly Id: string;
  readonly Names?: readonly string[] | null;
  /** In seconds since 1970. */
  readonly Created: number;
  readonly State: string;
  /** A status such as `Up 2 minutes (healthy)`. Before API version 1.52, the list has the health nowhere else. */
  readonly Status: string;
  readonly Labels?: Readonly<Record<string, string>> | null;
  readonly Ports?: readonly PortBinding[] | null;
  readonly HostConfig?: { readonly NetworkMode?: string };
  readonly NetworkSettings?: { readonly Networks?: Readonly<Record<string, NetworkAttachment | null>> | null } | null;
}

/** The fields of `GET /containers/ID/json` that the list lacks. */
export interface ContainerDetails {
  readonly State: { readonly StartedAt: string };
  readonly Config: { readonly StopSignal?: string };
}

export interface EngineEvent {
  readonly Type: string;
  readonly Action: string;
  readonly Actor?: { readonly ID: string; readonly Attributes?: Readonly<Record<string, string>> | null };
  readonly timeNano: number;
}

/** An item of `GET /networks`. */
export interface Network {
  readonly Name: string;
  readonly Driver: string;
  readonly Options?: Readonly<Record<string, string>> | null;
}

interface EngineVersion {
  readonly ApiVersion?: string;
  readonly MinAPIVersion?: string;
  readonly Components?: readonly { readonly Name?: string }[] | null;
}

/** The socket belongs to an engine whose containers the provider would misread. */
export class UnsupportedEngineError extends Error {}

export class Engine {
  readonly #agent: Agent = new nodeHttp.Agent();
  readonly #timeoutMs: number;
  #baseUrl = 'http://docker';

  constructor(socketPath: string, timeoutMs: number) {
    this.#agent.createConnection = () => connect({ path: currentSocket(socketPath) });
    this.#timeoutMs = timeoutMs;
  }

  /** Selects the API version for all later requests. An engine refuses versions that are too old or too new for it. */
  async negotiate(signal: AbortSignal): Promise<void> {
    const versions = await this.#get<EngineVersion>('http://docker/version', signal);
    // Podman lists every container with the network mode `host` and without its health, so requests would go to other ports.
    if (versions.Components?.some(({ Name }) => Name === 'Podman Engine'))
      throw new UnsupportedEngineError('the engine is Podman, which is not supported');
    const [newest, oldest] = [versions.ApiVersion, versions.MinAPIVersion ?? '1.0'].map((version = '') =>
      Number(/^1\.(\d+)$/.exec(version)?.[1]),
    );
    const minor = Math.max(oldest ?? 0, Math.min(newest ?? 0, KNOWN_MINOR_VERSION));
    if (Number.isNaN(minor)) throw new Error('the engine does not report an API version 1.x');
    this.#baseUrl = `http://docker/v1.${minor}`;
  }

  /** Returns '' if a filtering proxy refuses the request. The name tells apart machines that were cloned with their ID. */
  async identify(signal: AbortSignal): Promise<string> {
    try {
      const { ID, Name } = await this.#get<{ ID?: string; Name?: string }>(`${this.#baseUrl}/info`, signal);
      return ID ? `${ID} ${Name}`.slice(0, QUOTE_MAX_CHARS) : '';
    } catch {
      return '';
    }
  }

  /** Returns null if the request fails, for example because a filtering proxy refuses it. */
  async networks(signal: AbortSignal): Promise<Network[] | null> {
    const networks = await this.#get<unknown>(`${this.#baseUrl}/networks`, signal).catch(() => null);
    return Array.isArray(networks) ? (networks as Network[]) : null;
  }

  /** Lists containers, including stopped ones. */
  async list(filters: Readonly<Record<string, readonly string[]>>, signal: AbortSignal): Promise<ContainerSummary[]> {
    const query = new URLSearchParams({ all: '1', filters: JSON.stringify(filters) });
    const containers = await this.#get<unknown>(`${this.#baseUrl}/containers/json?${query.toString()}`, signal);
    if (!Array.isArray(containers)) throw new Error('the engine did not return a list of containers');
    return containers as ContainerSummary[];
  }

  inspect(id: string, signal: AbortSignal): Promise<ContainerDetails> {
    return this.#get(`${this.#baseUrl}/containers/${encodeURIComponent(id)}/json`, signal);
  }

  /** Resolves once the engine has accepted the subscription. It first repeats recent events from `sinceMs` on. */
  async subscribe(sinceMs: number, signal: AbortSignal): Promise<AsyncIterable<EngineEvent>> {
    const query = new URLSearchParams({ since: (sinceMs / 1_000).toFixed(3), filters: JSON.stringify(EVENT_FILTERS) });
    const response = await this.#request(signal, (options) => openRequest(`${this.#baseUrl}/events?${query}`, options));
    if (response.statusCode === 200) return readEvents(response);
    response.destroy();
    throw new Error(`the engine refused to send events, with status ${response.statusCode}`);
  }

  async #get<T>(url: string, signal: AbortSignal): Promise<T> {
    const { status, text } = await this.#request(signal, (options) =>
      sendRequest(url, { ...options, responseMaxBytes: RESPONSE_MAX_BYTES }),
    );
    if (status !== 200) throw new Error(`the engine returned ${status}: ${text.trim().slice(0, QUOTE_MAX_CHARS)}`);
    return JSON.parse(text) as T;
  }

  /** The timeout ends when `send` resolves, so it does not cut off a stream of events. */
  async #request<T>(signal: AbortSignal, send: (options: Parameters<typeof openRequest>[1]) => Promise<T>): Promise<T> {
    const deadline = new AbortController();
    const timer = setTimeout(() => deadline.abort(), this.#timeoutMs);
    try {
      return await send({ method: 'GET', agent: this.#agent, signal: AbortSignal.any([signal, deadline.signal]) });
    } catch (error) {
      throw deadline.signal.aborted ? new Error(`the engine did not respond within ${this.#timeoutMs} ms`) : error;
    } finally {
      clearTimeout(timer);
    }
  }
}

async function* readEvents(response: IncomingMessage): AsyncIterable<EngineEvent> {
  let partial = '';
  for await (const chunk of response.setEncoding('utf8') as AsyncIterable<string>) {
    const lines = (partial + chunk).split('\n');
    partial = lines.pop() ?? '';
    if (partial.length > EVENT_MAX_CHARS) throw new Error('the engine sent an event that is too large');
    for (const line of lines) if (line.trim() !== '') yield JSON.parse(line) as EngineEvent;
  }
}
