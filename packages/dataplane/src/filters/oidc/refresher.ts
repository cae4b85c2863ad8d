/**
 * Refreshes sessions so that the whole cluster uses each refresh token once.
 *
 * A thread claims the login, calls the provider, and writes the result into the login's record. Requests with an older
 * cookie get their session from that record, so it does not matter which responses reach the browser, or in what order.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { LOGIN_CLAIM_MS, type FilterServices, type LoginReply } from '@flotilla/shared';
import type { Session } from './cookies.ts';
import { describeError, isForeignResponse, isOutage, oauthErrorCode } from './errors.ts';
import type { Provider } from './provider.ts';
import { type Copy, ENDED, type Failure, type Records } from './records.ts';

const FAILURE_PAUSE_MS = 30_000;
/**
 * How long a request whose session is still valid waits for another thread's refresh. If that does not finish, the
 * session's requests pass without waiting for the same time again.
 */
const POSTPONE_MS = 5_000;
/**
 * How long a refresh is postponed while no majority responds. After that, the token is used without one, because a
 * disabled user must lose access. A request that cannot continue with its session waits only briefly.
 */
const ISOLATION_MAX_MS = 60_000;
const URGENT_ISOLATION_MAX_MS = 3_000;
/** Long enough for the claim of a thread that has died to expire. */
const URGENT_WAIT_MAX_MS = LOGIN_CLAIM_MS + POSTPONE_MS;
const POLL_MIN_MS = 20;
const POLL_MAX_MS = 500;
const LOOKUP_PAUSE_MS = 1_000;

/** The rules of the filter that handles a request. */
export interface RefreshRules {
  isDue(session: Session): boolean;
  /** Whether the request would fail with this session. */
  isUrgent(session: Session): boolean;
}

export class Refresher {
  readonly #provider: Provider;
  readonly #services: FilterServices;
  readonly #records: Records;

  constructor(provider: Provider, services: FilterServices, records: Records) {
    this.#provider = provider;
    this.#services = services;
    this.#records = records;
  }

  /**
   * Returns the newest session of the login, which is still due if the refresh had to be postponed, or null if the
   * login has ended. The refresh continues if the client disconnects.
   */
  async refresh(presented: Session, host: string, rules: RefreshRules): Promise<Session | null> {
    if (presented.refreshToken === undefined) return null;
    const copy = this.#records.copyOf(this.#records.keyOf(presented, host));
    const startedMs = this.#services.nowMs();
    let status: LoginReply['status'] | null = null;
    for (let pollMs = POLL_MIN_MS; ; pollMs = Math.min(2 * pollMs, POLL_MAX_MS)) {
      const { session, failure } = newestOf(copy, presented);
      if (copy.version === ENDED) return null;
      if (!rules.isDue(session)) return session;
      if (failure !== null) return failure === 'refused' ? null : session;
      if (status === 'ok') return session;
      const isUrgent = rules.isUrgent(session);
      const nowMs = this.#services.nowMs();
      if (!isUrgent && nowMs < (copy.postponedUntilMs ?? 0)) return session;
      if (
        isUrgent ? nowMs - startedMs > URGENT_WAIT_MAX_MS : status === 'isolated' || nowMs - startedMs > POSTPONE_MS
      ) {
        this.#services.count('refresh-postponed');
        copy.postponedUntilMs = nowMs + POSTPONE_MS;
        return session;
      }
      if (status === 'busy' || status === 'isolated') {
        await sleep(pollMs, undefined, { ref: false });
        status = null;
      } else {
        status = await (copy.attempt ??= this.#attempt(copy, session, isUrgent).finally(() => {
          copy.attempt = undefined;
        }));
      }
    }
  }

  /** Starts to write the first record of a login, and returns its key. */
  begin(session: Session, host: string): string {
    const key = this.#records.keyOf(session, host);
    void this.#records.write(this.#records.copyOf(key), session.refreshedMs, { session });
    return key;
  }

  async find(key: string): Promise<Session | null> {
    const copy = this.#records.copyOf(key);
    const nowMs = this.#services.nowMs();
    if (copy.lookup === undefined || nowMs - copy.lookup.startedMs >= LOOKUP_PAUSE_MS)
      copy.lookup = { startedMs: nowMs, done: this.#records.read(copy) };
    await copy.lookup.done;
    return copy.content.session ?? null;
  }

  /** Prevents further refreshes of a login. Returns its newest session, whose token is the one to revoke. */
  async end(presented: Session, host: string): Promise<Session> {
    if (presented.refreshToken === undefined) return presented;
    const copy = this.#records.copyOf(this.#records.keyOf(presented, host));
    const { session } = newestOf(copy, presented);
    const recorded = await this.#records.write(copy, ENDED, {});
    return recorded !== undefined && recorded.refreshedMs > session.refreshedMs ? recorded : session;
  }

  async #attempt(copy: Copy, session: Session, isUrgent: boolean): Promise<LoginReply['status']> {
    const nowMs = this.#services.nowMs();
    const isolatedMs = nowMs - (copy.isolatedSinceMs ?? nowMs);
    const needsMajority = isolatedMs < (isUrgent ? URGENT_ISOLATION_MAX_MS : ISOLATION_MAX_MS);
    const known = Math.max(copy.version, session.refreshedMs);
    const status = await this.#records.claim(copy, known, needsMajority);
    if (status === 'isolated' && needsMajority) {
      copy.isolatedSinceMs ??= nowMs;
      return status;
    }
    copy.isolatedSinceMs = undefined;
    if (status === 'busy' || status === 'outdated') return status;
    const result = await this.#request(session);
    // The version must grow even if the clock of this node is behind.
    const version = Math.max(Date.now(), known + 1);
    if (typeof result === 'string') {
      const failure = { kind: result, untilMs: Date.now() + FAILURE_PAUSE_MS };
      await this.#records.write(copy, version, { session, failure });
      return 'ok';
    }
    await this.#records.write(copy, version, { session: { ...result, refreshedMs: version } });
    // A logout during the refresh could revoke only the previous token.
    if (copy.version === ENDED) await this.#provider.revoke(result);
    return 'ok';
  }

  async #request(session: Session): Promise<Session | Failure> {
    if (session.refreshToken === undefined) return 'refused';
    try {
      const refreshed = await this.#provider.refresh(session, session.refreshToken);
      this.#services.count('refreshed');
      return refreshed;
    } catch (error) {
      // This code is the normal end of a session at the provider.
      if (oauthErrorCode(error) !== 'invalid_grant') this.#services.warn(`a refresh failed: ${describeError(error)}`);
      const isUnavailable = isOutage(error) || isForeignResponse(error);
      this.#services.count(isUnavailable ? 'refresh-failed' : 'refresh-refused');
      return isUnavailable ? 'unavailable' : 'refused';
    }
  }
}

/** The cookie is newer than the record if the record was lost, or if a version without records refreshed the session. */
function newestOf({ content: { session, failure } }: Copy, presented: Session) {
  if (session === undefined || session.refreshedMs < presented.refreshedMs)
    return { session: presented, failure: null };
  return { session, failure: failure !== undefined && Date.now() < failure.untilMs ? failure.kind : null };
}
