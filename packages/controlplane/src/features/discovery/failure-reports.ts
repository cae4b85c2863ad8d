/**
 * Tells the leader about each failure that this node sees at a discovered backend. The replicated state has only repeated
 * failures, and an address can pass to another service between two health checks.
 */
import { type AccessRecord, LEVEL_OF, type OutcomeName } from '@flotilla/shared';
import { type ClusterHost, nameOf } from '../../host/cluster-host.ts';
import type { PeerChannel, PeerLinks } from '../../rpc/peer-links.ts';
import { backendKey, type BackendKey, clusterLevel } from '../../state-machine/index.ts';
import { FAILURE_LOOKUP_PAUSE_MS } from './limits.ts';

/** What a client sees of a server that has stopped. An error status shows that the server is still there. */
const BROKEN_CONNECTIONS: ReadonlySet<string> = new Set<OutcomeName>([
  'upstream-connect-failure',
  'upstream-connect-timeout',
  'backend-unreachable',
  'upstream-reset',
]);

export class FailureReports {
  readonly #host: ClusterHost;
  readonly #onFailure: (backend: BackendKey) => void;
  readonly #channel: PeerChannel<BackendKey>;
  /** The backends that have been reported since `#sinceMs`. */
  readonly #reported = new Set<string>();
  #sinceMs = -Infinity;

  /** `onFailure` is called on the leader, for the failures of all nodes. */
  constructor(host: ClusterHost, peerLinks: PeerLinks, onFailure: (backend: BackendKey) => void) {
    this.#host = host;
    this.#onFailure = onFailure;
    this.#channel = peerLinks.channel<BackendKey>('discovery', {
      onOpen: () => undefined,
      onMessage: (_peer, backend) => onFailure(backend),
      onClose: () => undefined,
    });
  }

  /** Keeps a link between the leader and each other member, as long as any pool discovers backends. */
  connect(): void {
    const { state, nodeId } = this.#host;
    const leader = this.#leader;
    const isNeeded = state.discoveries.size > 0 && clusterLevel(state) >= LEVEL_OF.discoveryFailures;
    if (!isNeeded || leader === null) this.#channel.connect([]);
    else this.#channel.connect(leader === nodeId ? [...state.members.keys()] : [leader]);
  }

  noteAttempt({ outcome = '', pool = '', backend = '' }: AccessRecord): void {
    if (BROKEN_CONNECTIONS.has(outcome)) this.report({ pool, id: backend });
  }

  report(backend: BackendKey): void {
    const key = backendKey(backend.pool, backend.id);
    const leader = this.#leader;
    if (this.#host.state.backends.get(key)?.discovered === undefined || leader === null) return;
    if (performance.now() - this.#sinceMs >= FAILURE_LOOKUP_PAUSE_MS) {
      this.#sinceMs = performance.now();
      this.#reported.clear();
    }
    if (this.#reported.has(key)) return;
    this.#reported.add(key);
    if (leader === this.#host.nodeId) this.#onFailure(backend);
    else this.#channel.send(leader, backend);
  }

  close(): void {
    this.#channel.close();
  }

  get #leader(): string | null {
    const { leader } = this.#host.status();
    return leader === null ? null : nameOf(leader);
  }
}
