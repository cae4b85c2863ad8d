/** Caches the etcd auth token. A token expires after a few minutes, or when the member that issued it restarts. */
import type { ServiceError } from '@grpc/grpc-js';
import { AUTHENTICATION_IS_OFF } from './errors.ts';
import type { EtcdOptions } from './options.ts';

export class Login {
  readonly #user: EtcdOptions['user'];
  /** Shared by all calls to a member, because checking a password is slow. */
  #token: Promise<string> | null = null;
  #last: string | null = null;

  constructor(user: EtcdOptions['user']) {
    this.#user = user;
  }

  /** Returns the token, or null if no authentication is needed. */
  async token(authenticate: (name: string, password: string) => Promise<string>): Promise<string | null> {
    if (this.#user === null) return null;
    const token = (this.#token ??= authenticate(this.#user.name, this.#user.password));
    try {
      this.#last = await token;
      return this.#last;
    } catch (error) {
      if (this.#token === token) this.#token = null;
      if ((error as ServiceError).details === AUTHENTICATION_IS_OFF) return null;
      throw error;
    }
  }

  /** Discards a rejected token, unless another call has already replaced it. */
  forget(old: string | null): void {
    if (old !== null && old !== this.#last) return;
    this.#token = null;
    this.#last = null;
  }
}
