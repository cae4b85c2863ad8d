/** The interface between a node and the runtime part of a feature. `features/index.ts` lists the features. */
import type { Logger } from '@flotilla/shared/runtime';
import type { ApiContext } from '../api/context.ts';
import type { ControlMetrics } from '../metrics/control-metrics.ts';
import type { ControlLinks, ControlSettings } from '../ports.ts';
import type { Publisher } from '../publish/publisher.ts';
import type { CallAs } from '../rpc/delegated-call.ts';
import type { NodeIdentity } from '../rpc/node-identity.ts';
import type { TlsFor } from '../rpc/node-tls.ts';
import type { PeerLinks } from '../rpc/peer-links.ts';
import type { CredentialStore } from '../secrets/credential-store.ts';
import type { FeatureHooks } from './feature-hooks.ts';
import type { NodeStatusReader } from './node-status.ts';
import type { Scrape } from './scrape.ts';
import type { StartupGate } from './startup-gate.ts';

/** The core services that features can use for as long as the control thread runs. */
export interface NodeServices {
  readonly settings: ControlSettings;
  readonly links: ControlLinks;
  readonly log: Logger;
  /** The context for API routes. A feature may extend a copy of it. */
  readonly api: ApiContext;
  /** Gives access to the member once its state is complete. */
  readonly gate: StartupGate;
  readonly status: NodeStatusReader;
  readonly publisher: Publisher;
  readonly metrics: ControlMetrics;
  readonly scrape: Pick<Scrape, 'sampleShares'>;
  readonly credentials: CredentialStore;
  readonly identity: NodeIdentity;
  /** Calls the API of another node on behalf of a client. */
  readonly callAs: CallAs;
  readonly peerLinks: PeerLinks;
  /** The hooks of all features, for a feature that defines its own. Not available until all have been created. */
  readonly features: () => readonly FeatureHooks[];
  /** The current TLS settings for calls to other nodes. */
  readonly tls: TlsFor;
  /** True while the cluster moves to TLS. See plaintext-policy.ts. */
  readonly allowsPlaintext: () => boolean;
}

/** Called once when the control thread starts, before the API listens and before the log is opened. */
export type Feature = (node: NodeServices) => FeatureHooks;
