/**
 * Tells the leader about each failure that this node sees at a discovered backend. The replicated state has only repeated
 * failures, and an address can pass to another service between two health checks.
 */
import type { AccessRecord, OutcomeName } from '@flotilla/shared';
import { type ClusterHost, nameOf } from '../../host/cluster-host.ts';
import type { PeerChannel, PeerLinks } from '../../rpc/peer-links.ts';
import { backendKey, type BackendKey } from '../../state-machine/index.ts';
import { FAILURE_LOOKUP_PAUSE_MS } from './limits.ts';

export interface FailureReport extends BackendKey {
  /** True if nothing has accepted the connection. A working server can reset one too, or be slow. */
  readonly isRefused: boolean;
}

const REFUSED_OUTCOMES: ReadonlySet<string> = new Set<OutcomeName>([
  'upstream-connect-failure',
  'upstream-connect-timeout',
  'backend-unreachable',
]);
const REFUSED_CODES = new Set(['ECONNREFUSED', 'EHOSTUNREACH']);

export class FailureReports {
  readonly #host: ClusterHost;
  readonly #onFailure: (failure: FailureReport) => void;
  readonly #channel: PeerChannel<FailureReport>;
  /** What has been reported since `#sinceMs`. */
  readonly #reported = new Set<string>();
  #sinceMs = -Infinity;

  /** `onFailure` is called on the leader, for the failures of all nodes. */
  constructor(host: ClusterHost, peerLinks: PeerLinks, onFailure: (failure: FailureReport) => void) {
    this.#host = host;
    this.#onFailure = onFailure;
    this.#channel = peerLinks.channel<FailureReport>('discovery', {
      onOpen: () => undefined,
      onMessage: (_peer, failure) => onFailure(failure),
      onClose: () => undefined,
    });
  }

  /** Keeps a link between the leader and each other member, as long as any pool discovers backends. */
  connect(): void {
    const { state, nodeId } = this.#host;
    const leader = this.#leader;
    if (state.discoveries.size === 0 || leader === null) this.#channel.connect([]);
    else this.#channel.connect(leader === nodeId ? [...state.members.keys()] : [leader]);
  }

  noteAttempt({ outcome, pool = '', backend = '' }: AccessRecord): void {
    const isRefused = REFUSED_OUTCOMES.has(outcome);
    if (isRefused || outcome === 'upstream-reset') this.#report({ pool, id: backend, isRefused });
  }

  noteCheck(backend: BackendKey, code = ''): void {
    this.#report({ ...backend, isRefused: REFUSED_CODES.has(code) });
  }

  #report(failure: FailureReport): void {
    const key = backendKey(failure.pool, failure.id);
    const leader = this.#leader;
    if (this.#host.state.backends.get(key)?.discovered === undefined || leader === null) return;
    if (performance.now() - this.#sinceMs >= FAILURE_LOOKUP_PAUSE_MS) {
      this.#sinceMs = performance.now();
      this.#reported.clear();
    }
    const kind = `${key} ${failure.isRefused}`;
    if (this.#reported.has(kind)) return;
    this.#reported.add(kind);
    if (leader === this.#host.nodeId) this.#onFailure(failure);
    else this.#channel.send(leader, failure);
  }

  close(): void {
    this.#channel.close();
  }

  get #leader(): string | null {
    const { leader } = this.#host.status();
    return leader === null ? null : nameOf(leader);
  }
}
