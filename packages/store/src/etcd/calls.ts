/** Calls etcd with a deadline, authenticating if necessary, and retries on other members if that can help. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Metadata } from '@grpc/grpc-js';
import { REQUEST_TIMEOUT_MS, StoreError } from '../port.ts';
import { AUTHENTICATE, type Method } from './api.ts';
import { failureOf, TIMEOUT } from './errors.ts';
import { HEDGE_DELAY_MS, RETRY_PAUSE_MS } from './limits.ts';
import { Login } from './login.ts';
import { Members } from './members.ts';
import type { Member, UnaryCall } from './members.ts';
import type { EtcdOptions } from './options.ts';

export interface CallLimits {
  /** The deadline, on the `performance.now()` clock. */
  readonly until?: number;
  readonly signal?: AbortSignal;
}

export interface MemberStream {
  readonly member: Member;
  readonly metadata: Metadata;
  readonly stream: ReturnType<Member['openWatch']>;
}

interface MemberResponse<Response> {
  readonly member: Member;
  readonly message: Response;
}

export const newDeadline = (): number => performance.now() + REQUEST_TIMEOUT_MS;

export class Calls {
  members: Members;
  readonly #options: EtcdOptions;
  #user: EtcdOptions['user'];
  /** One per member, so that a login that hangs on one member does not block requests to the others. */
  readonly #logins = new WeakMap<Member, Login>();

  constructor(options: EtcdOptions) {
    this.#options = options;
    this.members = new Members(options);
    this.#user = options.user;
  }

  renew({ tls, user }: EtcdOptions): void {
    const before = this.members;
    this.members = new Members({ ...this.#options, tls });
    this.#user = user;
    // Give calls in flight time to finish.
    setTimeout(() => before.close(), REQUEST_TIMEOUT_MS).unref();
  }

  async call<Request, Response>(
    method: Method<Request, Response>,
    request: Request,
    { until = newDeadline(), signal }: CallLimits = {},
  ): Promise<Response> {
    const errorsByMember = new Map<string, string>();
    /** Earlier attempts stay open: their members may be slow rather than dead, so the first response wins. */
    const late: Promise<MemberResponse<Response>>[] = [];
    let isIndeterminate = false;
    for (let tries = 1; ; tries++) {
      const member = this.members.current;
      const timeoutMs = until - performance.now();
      const attempt = this.#request(member, { method, request, timeoutMs, signal }).then((message) => ({
        member,
        message,
      }));
      let failure = TIMEOUT;
      let cause: unknown;
      try {
        const waitMs = this.members.count === 1 ? timeoutMs : Math.min(timeoutMs, HEDGE_DELAY_MS);
        const response = await firstWithin(waitMs, [attempt, ...late]);
        if (response !== null) {
          // The attempts may have moved on to a member that hangs, and the next call must not start there.
          if (response.member !== member) this.members.prefer(response.member);
          return response.message;
        }
        late.push(attempt.catch(() => new Promise<never>(() => undefined)));
      } catch (error) {
        failure = failureOf(error, this.#options);
        cause = error;
      }
      errorsByMember.set(member.address, failure.message);
      isIndeterminate ||= failure.isIndeterminate === true;
      if (failure.next === 'another member') this.members.markFailed(member);
      const pauseMs = tries % this.members.count === 0 ? RETRY_PAUSE_MS : 0;
      const isOver = performance.now() + pauseMs + RETRY_PAUSE_MS > until;
      if (failure.next === 'give up' || isOver || signal?.aborted === true) {
        // Even if this attempt was rejected, an earlier one may have taken effect.
        throw new StoreError(
          isIndeterminate ? 'unreachable' : failure.kind,
          `etcd at ${formatErrors(errorsByMember)}`,
          cause,
        );
      }
      await sleep(pauseMs);
    }
  }

  /** Opens a bidirectional stream to the current member. Throws a `ServiceError`. */
  async openWatch(): Promise<MemberStream> {
    const member = this.members.current;
    const metadata = metadataWith(await this.#token(member, HEDGE_DELAY_MS));
    return { member, metadata, stream: member.openWatch(metadata) };
  }

  close(): void {
    this.members.close();
  }

  async #request<Request, Response>(
    member: Member,
    call: Omit<UnaryCall<Request, Response>, 'metadata'>,
  ): Promise<Response> {
    const token = await this.#token(member, call.timeoutMs);
    try {
      return await member.request({ ...call, metadata: metadataWith(token) });
    } catch (error) {
      if (failureOf(error, this.#options).next === 'new token') this.#logins.get(member)?.forget(token);
      throw error;
    }
  }

  #token(member: Member, timeoutMs: number): Promise<string | null> {
    const login = this.#logins.getOrInsertComputed(member, () => new Login(this.#user));
    return login.token(async (name, password) => {
      const call = { method: AUTHENTICATE, request: { name, password }, metadata: metadataWith(null), timeoutMs };
      return (await member.request(call)).token;
    });
  }
}

function metadataWith(token: string | null): Metadata {
  const metadata = new Metadata();
  // Makes a member without a leader fail immediately instead of waiting for one.
  metadata.set('hasleader', 'true');
  if (token !== null) metadata.set('token', token);
  return metadata;
}

/** Groups the members by error message, because they often all fail in the same way. */
function formatErrors(errorsByMember: ReadonlyMap<string, string>): string {
  const messages = [...new Set(errorsByMember.values())];
  const addresses = (message: string): string[] =>
    [...errorsByMember.keys()].filter((address) => errorsByMember.get(address) === message);
  return messages.map((message) => `${addresses(message).join(', ')}: ${message}`).join('; ');
}

/** Returns the first result, or null if there is none within the timeout. */
async function firstWithin<T>(timeoutMs: number, promises: readonly Promise<T>[]): Promise<T | null> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<null>((resolve) => void (timer = setTimeout(resolve, timeoutMs, null)));
  try {
    return await Promise.race([...promises, timeout]);
  } finally {
    clearTimeout(timer);
  }
}
