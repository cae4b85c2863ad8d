/** Assembles the core services of a node, which the API routes and the features use. */
import { LEVEL_OF } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import type { ApiContext } from '../api/context.ts';
import type { WatchHub } from '../host/watch-hub.ts';
import { callingAs } from '../rpc/delegated-call.ts';
import type { NodeIdentity } from '../rpc/node-identity.ts';
import { nodeTlsOf, type TlsFor } from '../rpc/node-tls.ts';
import { memberCaller } from '../rpc/peer-client.ts';
import { PeerLinks } from '../rpc/peer-links.ts';
import type { Sealing } from '../secrets/seal-draft.ts';
import { clusterLevel } from '../state-machine/index.ts';
import { supportedLevel } from '../state/held-version.ts';
import type { EventList } from '../views/events.ts';
import type { NodeServices } from './feature.ts';
import { NodeStatusReader, type NodeStatusOptions } from './node-status.ts';
import { Scrape } from './scrape.ts';
import { Serving } from './serving.ts';
import { StartupGate, type StartupGateOptions } from './startup-gate.ts';

export interface NodeContextOptions extends StartupGateOptions, NodeStatusOptions {
  readonly log: Logger;
  readonly watch: WatchHub;
  readonly events: EventList;
  readonly sealing: Sealing;
  readonly identity: NodeIdentity;
  readonly allowsPlaintext: () => boolean;
}

export function createNodeServices(options: NodeContextOptions): NodeServices {
  const { settings, links, log, publisher, metrics, credentials, identity, features, allowsPlaintext } = options;
  const gate = new StartupGate(options);
  const member = (id: string) => options.member()?.host.state.members.get(id);
  const tls: TlsFor = (id) => {
    const row = id !== null && allowsPlaintext() ? member(id) : undefined;
    return row !== undefined && supportedLevel(row) < LEVEL_OF.tlsFromSecret ? null : nodeTlsOf(credentials.current);
  };
  const callAs = callingAs(identity);
  const callMember = memberCaller({ credentials, tls, callAs }, () => gate.host());
  const status = new NodeStatusReader(options, gate);
  const serving = new Serving({ settings, publisher, gate, callMember });
  const scrape = new Scrape(options);
  const api: ApiContext = {
    nodeId: settings.nodeId,
    version: settings.version,
    views: status,
    serving,
    sealing: options.sealing,
    pages: links.pages ?? [],
    watch: options.watch,
    events: options.events,
    host: () => gate.host(),
    refuseUnopened: () => gate.refuseUnopened(),
    metrics: () => scrape.text(gate.member, status.traffic()),
    loads: () => scrape.loads(gate.member),
    recentLoad: () => features().flatMap((feature) => feature.recentLoad?.() ?? [])[0] ?? null,
    featureLevel: () => (gate.member === null ? 0 : clusterLevel(gate.member.host.state)),
    problemsDigest: () => features().flatMap((feature) => feature.problemsDigest?.() ?? [])[0],
    callMember,
    end: (how) => links.onEnd?.(how),
  };
  return {
    settings,
    links,
    log,
    api,
    gate,
    status,
    publisher,
    metrics,
    scrape,
    credentials,
    identity,
    callAs,
    peerLinks: new PeerLinks({ nodeId: settings.nodeId, member, identity, tls, log }),
    tls,
    allowsPlaintext,
    features,
  };
}
