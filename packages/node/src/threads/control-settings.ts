/** Converts the node's settings to the control plane's settings. */
import type { ControlSettings } from '@flotilla/controlplane';
import { CONTROL_STALL_MAX_MS } from '../limits.ts';
import { VERSION } from '../version.ts';
import type { ThreadSettings } from './control-thread-data.ts';

export function toControlSettings(settings: ThreadSettings): ControlSettings {
  const { tls, apiTls, witness, publicAddresses, forgetAfterMs, snapshotEvery } = settings;
  return {
    nodeId: settings.nodeId,
    clusterName: settings.clusterName,
    dataDir: settings.dataDir,
    apiListen: settings.apiListen,
    apiAdvertise: settings.apiAdvertise,
    bindAddress: settings.bindAddress,
    portOffset: settings.portOffset,
    publishedPorts: settings.publishedPorts,
    // DNS must never send clients to a witness.
    publicAddresses: witness ? [] : publicAddresses,
    zone: settings.zone,
    raftListen: settings.raftListen,
    raftAdvertise: settings.raftAdvertise,
    peers: settings.peers,
    join: settings.join,
    tokens: settings.apiTokens,
    joinToken: settings.joinToken,
    raftTls: tls === null ? null : { caPem: tls.ca, certPem: tls.cert, keyPem: tls.key },
    apiTls: apiTls === null ? null : { certPem: apiTls.cert, keyPem: apiTls.key },
    apiTlsCa: settings.apiTlsCa,
    authority: settings.authority,
    tlsFromSecret: settings.tlsFromSecret ?? false,
    initialJoinToken: settings.initialJoinToken,
    keys: settings.keys,
    clusterSecret: settings.clusterSecret ?? '',
    sources: settings.credentialSources,
    removed: settings.removedCredentials,
    reloadError: settings.reloadError ?? null,
    seedConfig: settings.initialConfig,
    fileRoots: settings.fileRoots,
    socketDirs: settings.socketDirs,
    acmeDnsHook: settings.acmeDnsHook,
    backups: settings.backups,
    pluginDir: settings.pluginDir,
    dockerSocket: settings.dockerSocket,
    dockerAddress: settings.dockerAddress,
    witness,
    version: VERSION,
    holdUpgrade: settings.holdUpgrade,
    // The default applies only to an external store.
    forgetAfterMs: settings.store || settings.isForgetAfterSet ? forgetAfterMs : 0,
    snapshotEvery,
    maxStallMs: CONTROL_STALL_MAX_MS,
  };
}
