/** Lists and then watches one kind of object, and starts again after any error. */
import { setTimeout as delay } from 'node:timers/promises';
import { errorText } from '@flotilla/shared';
import type { KubernetesObject } from '../translator.ts';
import { type ApiClient, ApiError, hasStatus } from './api-client.ts';

const PAGE_SIZE = '500';
const FORBIDDEN = 403;
const NOT_FOUND = 404;
const GONE = 410;

export interface Collection {
  /** The paths of the API versions that may serve the kind, such as `/api/v1`, in order of preference. */
  readonly apis: readonly string[];
  readonly plural: string;
  /** Whether the kind comes from a CustomResourceDefinition, which may not be installed. */
  readonly isOptional?: boolean;
  /** Whether roles that were written for an earlier release lack the kind. That must not stop the others. */
  readonly mayBeDenied?: boolean;
  readonly fieldSelector?: string;
  /** Removes what need not stay in memory. */
  readonly trim: (object: KubernetesObject) => KubernetesObject;
}

export interface Sink {
  /** Replaces all objects. `api` is the path that serves them, or null if the kind is not installed. */
  replace(objects: readonly KubernetesObject[], api: string | null): void;
  /** Reports that a kind with `mayBeDenied` may not be listed. The objects stay until the next `replace`. */
  deny(): void;
  put(object: KubernetesObject): void;
  remove(object: KubernetesObject): void;
  /** Reports why the objects may be stale, or null if they are current. */
  setError(message: string | null): void;
}

interface Page {
  readonly items: readonly KubernetesObject[] | null;
  readonly metadata: { readonly resourceVersion: string; readonly continue?: string };
}

interface Listing {
  readonly api: string;
  readonly objects: readonly KubernetesObject[];
  readonly resourceVersion: string;
}

/** Why a kind has no listing. */
type Missing = 'absent' | 'denied';

type WatchEvent =
  | { readonly type: 'ADDED' | 'MODIFIED' | 'DELETED' | 'BOOKMARK'; readonly object: KubernetesObject }
  | { readonly type: 'ERROR'; readonly object: { readonly code: number; readonly message?: string } };

export class Reflector {
  readonly #client: ApiClient;
  readonly #collection: Collection;
  readonly #sink: Sink;
  #missing: Missing | null = null;
  #failures = 0;

  constructor(client: ApiClient, collection: Collection, sink: Sink) {
    this.#client = client;
    this.#collection = collection;
    this.#sink = sink;
  }

  /**
   * Runs until `signal` is aborted. Every error leads to a new list: after etcd was restored
   * from a backup, a watch from the previous version would miss changes without failing.
   */
  async run(signal: AbortSignal): Promise<void> {
    const { retryMinMs, retryMaxMs } = this.#client.timing;
    while (!signal.aborted) {
      try {
        const position = await this.#synchronize();
        if (position !== null) await this.#watch(position, signal);
      } catch (error) {
        // An expired version is routine, unless it keeps happening.
        if (!hasStatus(error, GONE) || this.#failures > 0) this.#sink.setError(errorText(error));
        this.#failures++;
      }
      const waitMs = this.#missing !== null ? retryMaxMs : Math.min(retryMaxMs, retryMinMs * 2 ** (this.#failures - 1));
      await delay(waitMs * (0.5 + Math.random() / 2), null, { signal }).catch(() => null);
    }
  }

  async #synchronize(): Promise<Omit<Listing, 'objects'> | null> {
    let listing = await this.#list();
    if (typeof listing === 'string' && listing !== this.#missing) {
      // A server that is still starting may not know the definitions and roles yet.
      await this.#client.send({ method: 'GET', path: '/readyz' });
      listing = await this.#list();
    }
    this.#missing = typeof listing === 'string' ? listing : null;
    if (listing === 'denied') this.#sink.deny();
    else if (listing === 'absent') this.#sink.replace([], null);
    else this.#sink.replace(listing.objects, listing.api);
    this.#sink.setError(null);
    return typeof listing === 'string' ? null : { api: listing.api, resourceVersion: listing.resourceVersion };
  }

  async #list(): Promise<Listing | Missing> {
    const { apis, isOptional = false, mayBeDenied, trim } = this.#collection;
    for (const api of apis) {
      try {
        const objects: KubernetesObject[] = [];
        for (let next = ''; ; ) {
          const path = this.#path(api, { limit: PAGE_SIZE, continue: next });
          const { items, metadata } = JSON.parse(await this.#client.send({ method: 'GET', path })) as Page;
          if (items === undefined) throw new Error('the response is not a list; check the address of the API server');
          for (const item of items ?? []) objects.push(trim(item));
          if (!metadata.continue) return { api, objects, resourceVersion: metadata.resourceVersion };
          next = metadata.continue;
        }
      } catch (error) {
        if (isOptional && (await this.#meansAbsent(error, api))) continue;
        if (mayBeDenied && hasStatus(error, FORBIDDEN)) return 'denied';
        throw error;
      }
    }
    return 'absent';
  }

  /** The server checks permissions before it looks for the kind, but discovery needs no permission. */
  async #meansAbsent(error: unknown, api: string): Promise<boolean> {
    const { mayBeDenied, plural } = this.#collection;
    if (!mayBeDenied || !hasStatus(error, FORBIDDEN)) return hasStatus(error, NOT_FOUND);
    try {
      const body = await this.#client.send({ method: 'GET', path: api });
      const { resources } = JSON.parse(body) as { readonly resources?: readonly { readonly name: string }[] };
      return resources?.every(({ name }) => name !== plural) ?? false;
    } catch (discoveryError) {
      if (hasStatus(discoveryError, NOT_FOUND)) return true;
      throw discoveryError;
    }
  }

  async #watch({ api, resourceVersion }: Omit<Listing, 'objects'>, signal: AbortSignal): Promise<void> {
    const { watchMs, requestMs, retryMinMs } = this.#client.timing;
    while (!signal.aborted) {
      const seconds = Math.ceil((watchMs * (1 + Math.random())) / 1_000);
      const query = { watch: 'true', allowWatchBookmarks: 'true', resourceVersion, timeoutSeconds: String(seconds) };
      // Limits the rate of requests if the server ends each watch at once.
      const minimum = delay(retryMinMs, null, { ref: false });
      for await (const line of this.#client.lines(this.#path(api, query), seconds * 1_000 + requestMs, signal)) {
        const event = JSON.parse(line) as WatchEvent;
        if (event.type === 'ERROR') throw new ApiError(event.object.code, event.object.message ?? 'the watch failed');
        this.#failures = 0;
        ({ resourceVersion } = event.object.metadata);
        if (event.type === 'DELETED') this.#sink.remove(event.object);
        else if (event.type !== 'BOOKMARK') this.#sink.put(this.#collection.trim(event.object));
      }
      await minimum;
    }
  }

  #path(api: string, query: Readonly<Record<string, string>>): string {
    const { plural, fieldSelector = '' } = this.#collection;
    const given = Object.entries({ ...query, fieldSelector }).filter(([, value]) => value !== '');
    return `${api}/${plural}?${new URLSearchParams(given).toString()}`;
  }
}
