/** The severity, the effect and the next command of each code, unless a finding has its own. */
import type { ProblemCode, ProblemSeverity } from '@flotilla/shared';

interface Defaults {
  readonly severity: ProblemSeverity;
  readonly effect: string;
  readonly next: string;
}

const withSeverity =
  (severity: ProblemSeverity) =>
  (command: string, effect: string): Defaults => ({ severity, effect, next: `flotilla ${command}` });
const [critical, warning, planned] = [withSeverity('critical'), withSeverity('warning'), withSeverity('planned')];

const OTHER_NODES = 'The other nodes handle the traffic.';
const OTHER_BACKENDS = 'The other backends get its requests.';
const OTHER_SITES = 'The other locations get its clients.';
const NO_BACKUP = 'Clients notice nothing, but a restore may lack recent changes.';
const NONE = 'Clients notice nothing.';

export const DEFAULTS: Readonly<Record<ProblemCode, Defaults>> = {
  'no-quorum': critical('doctor', 'Changes are refused, and the nodes serve clients with their last state.'),
  'node-removed': warning('status', 'Its state is outdated, so query a member instead.'),
  'site-failing': critical('failures', 'Clients get errors.'),
  'probe-failing': critical('apps', 'Visitors probably do not get that page either.'),
  'clients-giving-up': warning('failures', 'Clients leave without a response.'),
  'address-without-holder': critical('steering', 'Clients cannot connect to it.'),
  'name-without-site': critical('sites', 'Clients are sent to locations that are down or drained.'),
  'address-unreachable': critical('steering', 'Clients cannot connect to it.'),
  'address-conflict': critical('steering', 'Clients may reach that machine instead of the cluster.'),
  'pool-down': critical('health', 'Its requests get 503, and its connections are closed.'),
  'pool-overloaded': warning('top --clients', 'Requests wait in a queue, at first only those of heavy users.'),
  'node-overloaded': critical('top --clients', 'Some clients are refused.'),
  'memory-low': warning('top --clients', 'Responses are slower.'),
  'config-too-large': warning('members', 'Changes that add to it are refused, and that node may run out of memory.'),
  'node-down': warning('doctor', OTHER_NODES),
  'node-not-ready': warning('doctor', OTHER_NODES),
  'node-incomplete': warning(
    'doctor',
    'It is the last choice for a virtual address, and may fail clients that reach it.',
  ),
  'node-unreachable': warning('steering', 'It gets that address only if no other node can hold it.'),
  'disk-stalled': warning('doctor', 'That node applies no changes, and does not count for the quorum.'),
  'disk-full': warning('doctor', 'That node cannot lead, and applies no changes once its disk is full.'),
  'store-failing': warning('doctor', 'Changes may be refused.'),
  'dns-site-down': warning('sites', OTHER_SITES),
  'dns-site-degraded': warning('sites', 'Names may not fail over as intended.'),
  'bgp-session-down': warning('steering', 'Routers send that node no traffic.'),
  'steering-failing': warning('steering', 'That node may not hold addresses or answer DNS queries.'),
  'listener-failing': warning('doctor', 'Clients cannot connect to that port of the node.'),
  'backend-down': warning('health', OTHER_BACKENDS),
  'backend-avoided': warning('health', 'The other backends get its requests until it serves well again.'),
  'backend-rejecting': warning('health', 'It stays in service, so its clients get that error too.'),
  'certificate-expiring': warning('certs list', 'It is rejected once it has expired.'),
  'certificate-order-failed': warning('certs list', 'Clients get the current certificate until it expires.'),
  'certificate-wrong': warning('certs list', 'Clients that verify the certificate cannot connect.'),
  'certificate-incomplete': warning('certs list', 'Some clients reject it.'),
  'credentials-expiring': warning('doctor', 'Nodes and API clients reject it once it has expired.'),
  'credentials-incomplete': warning('doctor', 'Removed tokens may still work, and a restart may fail.'),
  'change-undone': warning('guards', 'Clients are served with the previous configuration.'),
  'token-expiring': warning('tokens list', 'The programs that use it lose their access.'),
  'deployment-failed': warning('events', 'A pool has fewer servers, or more than one release.'),
  'discovery-failing': warning('health', 'The pool keeps its last known backends.'),
  'provider-failing': warning('providers list', 'Its routes and backends may be out of date.'),
  'route-unprotected': warning('providers list', 'Some requests bypass an access rule.'),
  'login-unrestricted': warning('get config', 'More users may have access than intended.'),
  'limit-degraded': warning('doctor', 'Clients may be limited sooner than configured.'),
  'sessions-full': warning('sessions', 'Sessions may lose their backend.'),
  'notification-failing': warning('notify test', 'Clients notice nothing, but problems are not reported.'),
  'proxy-blocked': warning('blocks', 'All clients behind a blocked proxy are refused.'),
  'clock-wrong': warning('doctor', 'Times in events, and the ends of blocks, are shown wrongly.'),
  'backup-failed': warning('doctor', NO_BACKUP),
  'backup-overdue': warning('doctor', NO_BACKUP),
  'node-healed': warning('members', NONE),
  'node-warning': warning('doctor', NONE),
  'not-configured': planned('expose --help', 'No port is open for clients.'),
  'node-drained': planned('members', OTHER_NODES),
  'node-restarting': planned('members', OTHER_NODES),
  'dns-site-drained': planned('sites', OTHER_SITES),
  'backend-drained': planned('health', OTHER_BACKENDS),
  'backend-starting': planned('health', OTHER_BACKENDS),
  'change-unconfirmed': planned('guards', 'Clients are served with the new configuration until then.'),
  'host-without-route': critical('apps', 'Its requests get 503, or go to another site.'),
  'host-taken': planned('apps', 'Visitors of that name get the other app.'),
  'upgrade-held': planned('upgrade finish', 'Clients notice nothing, but new features cannot be used.'),
};
