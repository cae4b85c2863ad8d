/** Cross-checks between settings: conflicting values, and network exposure without authentication. */
import { formatHostPort, isWildcard } from '@flotilla/shared';
import { isLoopback } from './addresses.ts';
import type { SettingKey } from './definitions.ts';
import type { NodeSettings } from './types.ts';

type Report = (key: SettingKey, message: string) => void;

export function checkRelations(settings: NodeSettings, report: Report): void {
  checkMembership(settings, report);
  checkAddresses(settings, report);
  checkProtection(settings, report);
}

function checkMembership(settings: NodeSettings, report: Report): void {
  const { peers, join, nodeId, store } = settings;
  // With an external store, the membership comes from the database.
  if (store !== null) return;
  if (join !== null && peers.length > 0) {
    report('join', 'cannot be combined with peers: use join for an existing cluster, peers for a new one');
  }
  if (join === null && !peers.some((peer) => peer.id === nodeId)) {
    report(
      'peers',
      `does not contain this node (${nodeId}): for a new cluster, list all initial members; to add the node to an existing ` +
        'one, remove this setting and set FLOTILLA_JOIN to the API address of a member',
    );
  }
}

function checkAddresses(settings: NodeSettings, report: Report): void {
  const { apiListen, raftListen, store } = settings;
  if (store === null && apiListen.port !== 0 && formatHostPort(apiListen) === formatHostPort(raftListen)) {
    report('raftListen', `${formatHostPort(raftListen)} is also the address of the API; use different ports`);
  }
  for (const key of ['apiAdvertise', 'raftAdvertise'] as const) {
    const address = settings[key];
    if (address !== null && isWildcard(address.host)) {
      report(
        key,
        `other nodes cannot connect to ${formatHostPort(address)}; use a host name or IP address of this machine`,
      );
    }
  }
}

function checkProtection(settings: NodeSettings, report: Report): void {
  if (settings.tlsFromSecret && (settings.clusterSecret ?? '').trim() === '')
    report('tlsFromSecret', 'needs a cluster secret; set FLOTILLA_CLUSTER_SECRET_FILE');
  if (settings.insecure) return;
  const { apiListen, raftListen, apiTokens, tls, authority, clusterSecret, store } = settings;
  if (!isLoopback(apiListen.host) && apiTokens.length === 0) {
    report(
      'apiListen',
      `${formatHostPort(apiListen)} is reachable from other machines, but there are no API tokens: ` +
        'set FLOTILLA_API_TOKENS=admin:TOKEN, listen on loopback, or use --insecure',
    );
  }
  if (store === null && !isLoopback(raftListen.host) && tls === null && authority === null && clusterSecret === null) {
    report(
      'raftListen',
      `${formatHostPort(raftListen)} is reachable from other machines, but nodes do not authenticate each other: ` +
        'set FLOTILLA_TLS_CA, _CERT and _KEY or FLOTILLA_CLUSTER_SECRET_FILE, listen on loopback, or use --insecure',
    );
  }
}
