/** Reads and writes the encrypted record that the cluster keeps of each login with a refresh token. */
import { hash, randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { BoundedMap, LOGIN_RECORD_MAX_CHARS } from '@flotilla/shared';
import type { FilterConfigOf, FilterServices, LoginReply, LoginRequest } from '@flotilla/shared';
import type { DataplaneContext } from '../../base/context.ts';
import type { Session } from './cookies.ts';
import { Sealer } from './sealer.ts';

const COPIES_MAX_BYTES = 8_388_608;
const COPY_OVERHEAD_BYTES = 512;
/** The repetitions of a write that has not reached a majority last longer than a restart of the control thread. */
const REWRITES_MAX_COUNT = 10;
const REWRITE_PAUSE_MS = 1_000;
const REWRITING_MAX_COUNT = 256;
/** The version of a logout, which no refresh can replace. */
export const ENDED = Number.MAX_SAFE_INTEGER;

export type Failure = 'refused' | 'unavailable';

interface Content {
  readonly session?: Session;
  /** The result of the latest attempt to refresh `session`. There is no other attempt before `untilMs`. */
  readonly failure?: { readonly kind: Failure; readonly untilMs: number };
}

/** What one thread knows about a login. */
export interface Copy {
  readonly key: string;
  /** The Unix time of the latest change, or `ENDED`. */
  version: number;
  content: Content;
  /** The running attempt to refresh, which all requests of the thread share. */
  attempt?: Promise<LoginReply['status']> | undefined;
  isolatedSinceMs?: number | undefined;
  postponedUntilMs?: number;
  lookup?: { readonly startedMs: number; readonly done: Promise<void> };
}

/** Copies belong to the thread, because the filters of several routes can share a session. */
const copiesByThread = new WeakMap<DataplaneContext, BoundedMap<Copy>>();

export class Records {
  readonly #client: readonly string[];
  readonly #tenant: string | undefined;
  readonly #sealer: Sealer<Content>;
  readonly #context: DataplaneContext;
  readonly #copies: BoundedMap<Copy>;
  #rewritingCount = 0;

  constructor(config: FilterConfigOf<'oidc'>, services: FilterServices, context: DataplaneContext) {
    this.#client = [config.issuer, config.clientId];
    this.#tenant = config.tenant;
    this.#sealer = new Sealer('record 1', config, services);
    this.#context = context;
    this.#copies = copiesByThread.get(context) ?? new BoundedMap(COPIES_MAX_BYTES);
    copiesByThread.set(context, this.#copies);
  }

  /** The key depends only on fields that every version keeps when it refreshes a session. */
  keyOf({ claims, loginMs }: Session, host: string): string {
    return hash('sha256', JSON.stringify([...this.#client, host, claims['sub'], loginMs]), 'base64url');
  }

  /** The tenant is added here, because a cookie can name any key, and each tenant can seal its own cookies. */
  copyOf(given: string): Copy {
    const key = this.#tenant === undefined ? given : hash('sha256', `${this.#tenant} ${given}`, 'base64url');
    const known = this.#copies.get(key);
    if (known !== undefined) return known;
    const copy = { key, version: 0, content: {} };
    this.#copies.set(key, copy, COPY_OVERHEAD_BYTES);
    return copy;
  }

  async read(copy: Copy): Promise<void> {
    await this.#send(copy, { type: 'read', key: copy.key });
  }

  async claim(copy: Copy, version: number, needsMajority: boolean): Promise<LoginReply['status']> {
    const request = { type: 'claim', key: copy.key, id: randomUUID(), version, needsMajority } as const;
    return (await this.#send(copy, request))?.status ?? 'isolated';
  }

  /** Returns the session of the record that was replaced. A session that is too large is left out. */
  async write(copy: Copy, version: number, content: Content): Promise<Session | undefined> {
    const { key } = copy;
    const whole = this.#sealer.seal(content, key);
    const sealed = whole.length <= LOGIN_RECORD_MAX_CHARS ? whole : '';
    this.#update(copy, version, content, whole.length);
    const request = { type: 'write', key, record: { version, sealed } } as const;
    const reply = await this.#send(copy, request);
    if (reply?.status !== 'ok') void this.#rewrite(request);
    return this.#sealer.open(reply?.record?.sealed ?? '', key)?.session;
  }

  /** Without the record, another thread would use the previous token once the claim has expired. */
  async #rewrite(request: LoginRequest): Promise<void> {
    if (this.#rewritingCount >= REWRITING_MAX_COUNT) return;
    this.#rewritingCount++;
    for (let count = 0; count < REWRITES_MAX_COUNT; count++) {
      await sleep(REWRITE_PAUSE_MS, undefined, { ref: false });
      if ((await this.#context.logins?.(request))?.status === 'ok') break;
    }
    this.#rewritingCount--;
  }

  async #send(copy: Copy, request: LoginRequest): Promise<LoginReply | null> {
    const reply = (await this.#context.logins?.(request)) ?? null;
    const record = reply?.record ?? null;
    if (record !== null && record.version > copy.version)
      this.#update(copy, record.version, this.#sealer.open(record.sealed, copy.key) ?? {}, record.sealed.length);
    return reply;
  }

  #update(copy: Copy, version: number, content: Content, bytes: number): void {
    if (version <= copy.version) return;
    copy.version = version;
    copy.content = content;
    this.#copies.set(copy.key, copy, bytes + COPY_OVERHEAD_BYTES);
  }
}
