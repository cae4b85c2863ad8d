/** The proxies of an HAProxy configuration, as the translation of rules sees them. */
import type { Section, Statement } from './parse.ts';

/** A `frontend`, `backend` or `listen` section. A `listen` section is the same object as frontend and as backend. */
export interface Proxy {
  readonly section: Section;
  readonly name: string;
  readonly mode: 'http' | 'tcp';
}

export interface Proxies {
  /** The enabled `frontend` and `listen` sections. */
  readonly frontends: readonly Proxy[];
  /** The `backend` and `listen` sections, by their name in HAProxy. */
  readonly backends: ReadonlyMap<string, Proxy>;
  /** All sections, including `userlist` and `http-errors`. */
  readonly sections: readonly Section[];
  /**
   * Returns the name of the backend's pool, which is created on first use. Returns null if the backend does not exist,
   * is disabled or has no servers. If a restriction could not be translated, the pool's backends are in maintenance.
   */
  poolOf(backend: string): string | null;
  /** Like `poolOf`, for `use-server`: the pool prefers this server, and uses the others while it is down. */
  poolOfServer(backend: string, server: string): string | null;
}

/** What the rules need to know about a listener. */
export interface Bind {
  readonly tls: boolean;
  readonly port: number;
  readonly acceptsProxy: boolean;
  readonly acceptsIpv6: boolean;
}

/** An `http-hardening` section. */
export interface Profile {
  /** The controls that are on. */
  readonly controls: ReadonlySet<string>;
  readonly statements: readonly Statement[];
  /** A statement that is not known. */
  readonly unknown?: Statement | undefined;
}

export interface Hardening {
  /** Whether the release is known to have profiles. */
  readonly applies: boolean;
  readonly profiles: ReadonlyMap<string, Profile>;
}
