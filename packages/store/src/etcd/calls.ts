/** One call at whichever member answers it: with a token where one is needed, repeated where that can help, in a limited time. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Metadata } from '@grpc/grpc-js';
import { REQUEST_TIMEOUT_MS, StoreError } from '../port.ts';
import { failureOf, SILENCE } from './errors.ts';
import { PATIENCE_MS, RETRY_PAUSE_MS } from './limits.ts';
import { Login } from './login.ts';
import { Members } from './members.ts';
import type { Member, Question } from './members.ts';
import { METHODS, nameAndPassword, tokenOf } from './messages.ts';
import type { EtcdOptions } from './options.ts';
import type { Message } from './protobuf.ts';

export interface CallLimits {
  /** As `performance.now()` counts. */
  readonly until?: number;
  readonly signal?: AbortSignal;
}

export interface Conversation {
  readonly member: Member;
  readonly metadata: Metadata;
  readonly stream: ReturnType<Member['converse']>;
}

interface Response {
  readonly member: Member;
  readonly message: Message;
}

export const newDeadline = (): number => performance.now() + REQUEST_TIMEOUT_MS;

export class Calls {
  members: Members;
  readonly #options: EtcdOptions;
  #login: Login;

  constructor(options: EtcdOptions) {
    this.#options = options;
    this.members = new Members(options);
    this.#login = new Login(options.user);
  }

  renew({ tls, user }: EtcdOptions): void {
    const before = this.members;
    this.members = new Members({ ...this.#options, tls });
    this.#login = new Login(user);
    // Calls that are under way can finish.
    setTimeout(() => before.close(), REQUEST_TIMEOUT_MS).unref();
  }

  async call(method: string, request: Buffer, { until = newDeadline(), signal }: CallLimits = {}): Promise<Message> {
    const said = new Map<string, string>();
    /** Earlier attempts stay open: their members may be slow rather than dead, so the first response wins. */
    const late: Promise<Response>[] = [];
    let isOpen = false;
    for (let tries = 1; ; tries++) {
      const member = this.members.current;
      const timeoutMs = until - performance.now();
      const asked = this.#ask(member, { method, request, timeoutMs, signal }).then((message) => ({ member, message }));
      let failure = SILENCE;
      let cause: unknown;
      try {
        const patienceMs = this.members.count === 1 ? timeoutMs : Math.min(timeoutMs, PATIENCE_MS);
        const response = await firstWithin(patienceMs, [asked, ...late]);
        if (response !== null) {
          // The attempts may have moved on to a member that hangs, and the next call must not start there.
          if (response.member !== member) this.members.prefer(response.member);
          return response.message;
        }
        late.push(asked.catch(() => new Promise<never>(() => undefined)));
      } catch (error) {
        failure = failureOf(error, this.#options);
        cause = error;
      }
      said.set(member.address, failure.words);
      isOpen ||= failure.isOpen === true;
      if (failure.next === 'another member') this.members.leave(member);
      const pauseMs = tries % this.members.count === 0 ? RETRY_PAUSE_MS : 0;
      const isOver = performance.now() + pauseMs + RETRY_PAUSE_MS > until;
      if (failure.next === 'give up' || isOver || signal?.aborted === true) {
        // A refusal now says nothing about the tries before.
        throw new StoreError(isOpen ? 'unreachable' : failure.fault, `etcd at ${inWords(said)}`, cause);
      }
      await sleep(pauseMs);
    }
  }

  /** With the member that answered last. Throws a `ServiceError`. */
  async converse(method: string): Promise<Conversation> {
    const member = this.members.current;
    const metadata = metadataWith(await this.#token(member, PATIENCE_MS));
    return { member, metadata, stream: member.converse(method, metadata) };
  }

  close(): void {
    this.members.close();
  }

  async #ask(member: Member, question: Omit<Question, 'metadata'>): Promise<Message> {
    const token = await this.#token(member, question.timeoutMs);
    try {
      return await member.ask({ ...question, metadata: metadataWith(token) });
    } catch (error) {
      if (failureOf(error, this.#options).next === 'new token') this.#login.forget(token);
      throw error;
    }
  }

  #token(member: Member, timeoutMs: number): Promise<string | null> {
    return this.#login.token(async (name, password) => {
      const request = nameAndPassword(name, password);
      return tokenOf(
        await member.ask({ method: METHODS.authenticate, request, metadata: metadataWith(null), timeoutMs }),
      );
    });
  }
}

function metadataWith(token: string | null): Metadata {
  const metadata = new Metadata();
  // A member that is cut off from the others says so at once, instead of waiting for them.
  metadata.set('hasleader', 'true');
  if (token !== null) metadata.set('token', token);
  return metadata;
}

/** By what was said, as often all members say the same. */
function inWords(said: ReadonlyMap<string, string>): string {
  const words = [...new Set(said.values())];
  const addresses = (of: string): string[] => [...said.keys()].filter((address) => said.get(address) === of);
  return words.map((of) => `${addresses(of).join(', ')}: ${of}`).join('; ');
}

/** Null where there is none yet. */
async function firstWithin<T>(timeoutMs: number, promises: readonly Promise<T>[]): Promise<T | null> {
  let timer: NodeJS.Timeout | undefined;
  const silence = new Promise<null>((resolve) => void (timer = setTimeout(resolve, timeoutMs, null)));
  try {
    return await Promise.race([...promises, silence]);
  } finally {
    clearTimeout(timer);
  }
}
