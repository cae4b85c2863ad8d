/** Sends requests about logins to the control thread, and matches its replies. Their number and duration are bounded. */
import { LOGIN_REQUEST_TIMEOUT_MS, type LoginReply, type LoginRequest } from '@flotilla/shared';
import type { ControlLink } from './control-link.ts';

const PENDING_MAX_COUNT = 1_024;

export class LoginRequests {
  readonly #link: ControlLink;
  readonly #pending = new Map<number, (reply: LoginReply | null) => void>();
  #lastId = 0;

  constructor(link: ControlLink) {
    this.#link = link;
  }

  send(request: LoginRequest): Promise<LoginReply | null> {
    if (!this.#link.attached || this.#pending.size >= PENDING_MAX_COUNT) return Promise.resolve(null);
    const id = ++this.#lastId;
    this.#link.send({ type: 'login', id, request, untilMs: Date.now() + LOGIN_REQUEST_TIMEOUT_MS });
    const timer = setTimeout(() => this.receive(id, null), LOGIN_REQUEST_TIMEOUT_MS).unref();
    return new Promise<LoginReply | null>((resolve) => this.#pending.set(id, resolve)).finally(() => {
      clearTimeout(timer);
      this.#pending.delete(id);
    });
  }

  receive(id: number, reply: LoginReply | null): void {
    this.#pending.get(id)?.(reply);
  }
}
