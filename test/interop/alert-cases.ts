/** The series with which alerts.test.ts tests each example alert, in the order of the rules. */
import { type OutcomeName, OUTCOMES, PROBLEM_CODES } from '@flotilla/shared';

export const EVERY_SECONDS = 15;

export type Labels = Readonly<Record<string, string>>;

export interface Case {
  /** Values by series in promtool's notation, one every 15 s. All series get the job label `flotilla`. */
  readonly series: Readonly<Record<string, string>>;
  readonly at: string;
  /** The labels of the alerts expected at that time, excluding the rule's own labels. */
  readonly fires: readonly Labels[];
}

const n1 = { instance: 'n1' };
/** A series that is constant for two hours. */
const always = (value: number): string => `${value}+0x480`;
const rises = (step: number, from = 0): string => `${from}+${step}x480`;
const silent = (at: string, series: Case['series']): Case => ({ series, at, fires: [] });

/** A counter that increases by one every minute. */
const eachMinute = Array.from({ length: 80 }, (_, at) => Math.floor((at * EVERY_SECONDS) / 60)).join(' ');

const DAY_SECONDS = 86_400;
const requests = (pool: string): string => `flotilla_requests_total{instance="n1",listener="web",pool="${pool}"}`;
const ofRoute = (metric: string, route: string): string =>
  `flotilla_route_${metric}_total{instance="n1",listener="web",route="${route}"}`;
const available = (instance: string): string => `flotilla_pool_available_backends{instance="${instance}",pool="api"}`;
const errors = (reason: string, step: number): Case['series'] => ({
  [`flotilla_errors_total{instance="n1",listener="web",reason="${reason}"}`]: rises(step),
  'flotilla_requests_total{instance="n1",listener="web"}': rises(1_000),
});
const failures = (pool: string, outcome: OutcomeName, retried = false): string =>
  `flotilla_failures_total{instance="n1",listener="web",pool="${pool}",outcome="${outcome}",fault="${OUTCOMES[outcome].fault}",retried="${retried}"}`;
/** A thousand requests in each step, of which some fail. */
const withFailures = (pool: string, outcome: OutcomeName, step: number, retried = false): Case['series'] => ({
  [failures(pool, outcome, retried)]: rises(step),
  [requests(pool)]: rises(1_000),
});
/** Two nodes that forward connections to an anycast address in the kernel. */
const anycast = (step: number): Case['series'] => ({
  'flotilla_node_ready{instance="n1"}': always(1),
  'flotilla_steering_address_held{instance="n1",name="web"}': always(1),
  'flotilla_kernel_connections_total{instance="n1",listener="web"}': rises(step),
  'flotilla_kernel_connections_total{instance="n2",listener="web"}': rises(1_000),
});
const session = (neighbor: string): string => `flotilla_bgp_session_up{instance="n1",neighbor="${neighbor}"}`;
const enabled = { 'flotilla_backend_weight{instance="n1",pool="api",backend="b1"}': always(100) };
const failing = (kind: string): Case['series'] => ({
  ...enabled,
  'flotilla_backend_up{instance="n1",pool="api",backend="b1"}': always(0),
  [`flotilla_backend_failure{instance="n1",pool="api",backend="b1",kind="${kind}"}`]: always(1),
});
const guards = (status: string, cause: string, instance = 'n1'): string =>
  `flotilla_guards_total{instance="${instance}",status="${status}",cause="${cause}"}`;
const ofSite = (metric: string, instance = 'n1'): string =>
  `flotilla_site_${metric}{instance="${instance}",site="fra"}`;
const serves = (site: string, instance = 'n1'): string =>
  `flotilla_site_available{instance="${instance}",name="www",site="${site}"}`;
const problems = (code: string, severity = 'critical', instance = 'n1'): string =>
  `flotilla_problems{instance="${instance}",code="${code}",severity="${severity}"}`;
const pages = (code: string): Labels[] => (code === 'no-quorum' || code === 'node-removed' ? [] : [{}]);
const fra = { site: 'fra' };
/** A counter that increases once, after five minutes. */
const once = '0+0x20 1+0x460';

export const CASES: Readonly<Record<string, readonly Case[]>> = {
  FlotillaClusterDown: [
    { series: { 'up{instance="n1"}': always(0), 'up{instance="n2"}': always(0) }, at: '2m', fires: [{}] },
    silent('2m', { 'up{instance="n1"}': always(0), 'up{instance="n2"}': always(1) }),
  ],
  FlotillaNoLeader: [
    {
      series: {
        'flotilla_raft_has_leader{instance="n1"}': always(0),
        'flotilla_raft_has_leader{instance="n2"}': always(0),
      },
      at: '1m',
      fires: [{}],
    },
    // One node is partitioned, and one scrape of the other coincides with an election.
    silent('5m', {
      'flotilla_raft_has_leader{instance="n1"}': always(0),
      'flotilla_raft_has_leader{instance="n2"}': '1+0x8 0 1+0x20',
    }),
    { series: { [problems('no-quorum')]: always(1) }, at: '1m', fires: [{}] },
    silent('1m', { [problems('no-quorum')]: always(1), [problems('no-quorum', 'critical', 'n2')]: always(0) }),
  ],
  FlotillaClientsFailing: [
    ...PROBLEM_CODES.map((code) => ({ series: { [problems(code)]: always(1) }, at: '1m', fires: pages(code) })),
    silent('2m', { [problems('site-failing', 'warning')]: always(1), [problems('pool-down', 'planned')]: always(1) }),
  ],
  FlotillaNodeDown: [
    { series: { 'up{instance="n1"}': '1 1 0+0x20', 'up{instance="n2"}': always(1) }, at: '2m', fires: [n1] },
    silent('1m', { 'up{instance="n1"}': '1 0 0 1 1 1 1' }),
  ],
  FlotillaDiskStalled: [
    { series: { 'flotilla_disk_stalled{instance="n1"}': always(1) }, at: '2m', fires: [n1] },
    silent('1m', { 'flotilla_disk_stalled{instance="n1"}': '0 0 0 1 1 0' }),
  ],
  FlotillaPoolDown: [
    // n2 is cut off, and n1 sees an election.
    {
      series: {
        [available('n1')]: always(0),
        [available('n2')]: always(2),
        'flotilla_raft_has_leader{instance="n1"}': '1+0x5 0 1+0x20',
        'flotilla_raft_has_leader{instance="n2"}': always(0),
      },
      at: '2m',
      fires: [{ pool: 'api' }],
    },
    // The only server is a standby.
    { series: { ...failing('other-role'), [available('n1')]: always(0) }, at: '2m', fires: [{ pool: 'api' }] },
    silent('1m', { [available('n1')]: '1 1 0 0 0 1' }),
  ],
  FlotillaPoolDownOnNode: [
    {
      series: { [available('n1')]: always(0), [available('n2')]: always(1) },
      at: '3m',
      fires: [{ ...n1, pool: 'api' }],
    },
  ],
  FlotillaErrors: [
    {
      series: { ...withFailures('api', 'response-cut', 20), ...withFailures('web', 'server-error', 5) },
      at: '15m',
      fires: [{ pool: 'api' }],
    },
    // A TCP pool whose connections all fail has no requests.
    { series: { [failures('db', 'upstream-connect-failure')]: rises(5) }, at: '15m', fires: [{ pool: 'db' }] },
    { series: withFailures('api', 'client-gave-up', 300), at: '15m', fires: [{ pool: 'api' }] },
    silent('15m', withFailures('api', 'client-gave-up', 200)),
    silent('15m', withFailures('api', 'upstream-reset', 300, true)),
    // Low traffic: one request in four fails, but that is only one per minute.
    silent('15m', { [requests('api')]: rises(1), [failures('api', 'server-error')]: eachMinute }),
  ],
  FlotillaListenerErrors: [
    { series: withFailures('', 'auth-unavailable', 20), at: '15m', fires: [{ listener: 'web' }] },
    silent('15m', withFailures('', 'auth-unavailable', 5)),
    ...(['no-route', 'maintenance', 'max-connections-per-client'] as const).map((outcome) =>
      silent('15m', withFailures('', outcome, 300)),
    ),
    silent('15m', withFailures('api', 'no-backend', 300)),
  ],
  FlotillaNoRoute: [
    { series: errors('no-route', 600), at: '15m', fires: [{ listener: 'web' }] },
    silent('15m', errors('no-route', 400)),
  ],
  FlotillaRouteErrors: [
    {
      series: {
        [ofRoute('requests', 'shop')]: rises(1_000),
        [ofRoute('errors', 'shop')]: rises(20),
        [ofRoute('requests', 'blog')]: rises(1_000),
        [ofRoute('errors', 'blog')]: rises(5),
      },
      at: '15m',
      fires: [{ listener: 'web', route: 'shop' }],
    },
    silent('15m', { [ofRoute('requests', 'shop')]: rises(1), [ofRoute('errors', 'shop')]: eachMinute }),
  ],
  FlotillaUndoFailed: [
    { series: { [guards('undo-failed', 'errors')]: once }, at: '6m', fires: [{ cause: 'errors' }] },
    silent('6m', { [guards('undo-failed', 'errors')]: always(1), [guards('undone', 'errors')]: once }),
  ],
  FlotillaAccessReopened: [
    { series: { 'flotilla_guards_reopened_total{instance="n1"}': once }, at: '6m', fires: [{}] },
    silent('6m', { 'flotilla_guards_reopened_total{instance="n1"}': always(1) }),
  ],
  FlotillaChangeUndone: [
    {
      series: { [guards('undone', 'errors')]: once, [guards('undone', 'errors', 'n2')]: once },
      at: '6m',
      fires: [{ cause: 'errors' }],
    },
    silent('25m', { [guards('undone', 'errors')]: once }),
    // An operator aborts a change, and a new node learns of an earlier undo.
    silent('6m', {
      [guards('undone', 'aborted')]: once,
      [guards('undone', 'errors')]: always(1),
      [guards('undone', 'errors', 'n2')]: once,
    }),
  ],
  FlotillaAddressWithoutHolder: [
    {
      series: {
        'flotilla_steering_address_held{instance="n1",name="web",address="10.0.0.100/24"}': always(0),
        'flotilla_steering_address_held{instance="n2",name="web",address="10.0.0.100/24"}': always(0),
      },
      at: '1m',
      fires: [{ name: 'web', address: '10.0.0.100/24' }],
    },
    silent('10m', {
      'flotilla_steering_address_held{instance="n1",name="web",address="10.0.0.100/24"}': '1+0x9 0+0x100',
      'flotilla_steering_address_held{instance="n2",name="web",address="10.0.0.100/24"}': '0+0x10 1+0x100',
    }),
  ],
  FlotillaDnsDown: [{ series: { 'flotilla_dns_up{instance="n1"}': always(0) }, at: '2m', fires: [n1] }],
  FlotillaBgpDown: [
    { series: { [session('a')]: always(0) }, at: '3m', fires: [n1] },
    silent('3m', { [session('a')]: always(0), [session('b')]: always(1) }),
  ],
  FlotillaSteeringProblem: [
    { series: { 'flotilla_steering_problems{instance="n1"}': always(1) }, at: '11m', fires: [n1] },
  ],
  FlotillaSiteUnreachable: [
    { series: { [ofSite('reachable')]: always(0), [ofSite('drained')]: always(0) }, at: '2m', fires: [fra] },
    silent('2m', { [ofSite('reachable')]: always(0), [ofSite('drained')]: always(1) }),
    silent('2m', { [ofSite('reachable')]: always(0), [ofSite('reachable', 'n2')]: always(1) }),
    silent('1m', { [ofSite('reachable')]: '1 1 0 0 0 1' }),
  ],
  FlotillaSiteCutOff: [
    { series: { 'flotilla_site_cut_off{instance="n1"}': always(1) }, at: '2m', fires: [n1] },
    // A node that has just started has no reports yet.
    silent('15s', { 'flotilla_site_cut_off{instance="n1"}': '1 1 0' }),
  ],
  FlotillaNameWithoutSite: [
    { series: { [serves('fra')]: always(0), [serves('nyc')]: always(0) }, at: '1m', fires: [{ name: 'www' }] },
    silent('1m', { [serves('fra')]: always(0), [serves('nyc')]: always(1) }),
  ],
  FlotillaSiteDown: [
    {
      series: { [serves('fra')]: always(0), [ofSite('reachable')]: always(1), [ofSite('drained')]: always(0) },
      at: '3m',
      fires: [{ ...fra, name: 'www' }],
    },
    silent('3m', { [serves('fra')]: always(0), [ofSite('drained')]: always(1) }),
    silent('3m', { [serves('fra')]: always(0), [ofSite('reachable')]: always(0) }),
    silent('3m', { [serves('fra')]: always(0), [serves('fra', 'n2')]: always(1) }),
  ],
  FlotillaSiteConfigDiffers: [
    { series: { [ofSite('config_matches')]: always(0) }, at: '16m', fires: [fra] },
    // An operator applies a change to one site after the other.
    silent('10m', { [ofSite('config_matches')]: '1 0+0x40 1+0x200' }),
  ],
  FlotillaSiteDrainLasts: [
    { series: { [ofSite('drained')]: always(1) }, at: '62m', fires: [fra] },
    silent('50m', { [ofSite('drained')]: always(1) }),
  ],
  FlotillaUnevenLoad: [
    { series: anycast(300), at: '35m', fires: [n1] },
    silent('25m', anycast(300)),
    silent('35m', anycast(400)),
  ],
  FlotillaNodeNotReady: [
    ...[0, 1].map((operational) => ({
      series: {
        'flotilla_node_ready{instance="n1"}': always(0),
        'flotilla_node_operational{instance="n1"}': always(operational),
        'flotilla_steering_address_held{instance="n1",name="web"}': always(0),
      },
      at: '6m',
      fires: operational === 1 ? [] : [n1],
    })),
    {
      series: { 'flotilla_node_ready{instance="n1"}': always(0), 'flotilla_node_draining{instance="n1"}': always(0) },
      at: '6m',
      fires: [n1],
    },
    silent('30m', {
      'flotilla_node_ready{instance="n1"}': always(0),
      'flotilla_node_draining{instance="n1"}': always(1),
    }),
  ],
  FlotillaNodeBehind: [
    {
      series: {
        'flotilla_raft_applied_index{instance="n1"}': '100+15x8 220+0x400',
        'flotilla_raft_applied_index{instance="n2"}': rises(15, 100),
      },
      at: '10m',
      fires: [n1],
    },
    // At thousands of entries per second, no scrape finds two nodes at the same index.
    silent('30m', {
      'flotilla_raft_applied_index{instance="n1"}': rises(60_000),
      'flotilla_raft_applied_index{instance="n2"}': rises(60_000, 9_000),
    }),
  ],
  FlotillaUnexpectedErrors: [
    { series: { 'flotilla_unexpected_errors_total{instance="n1"}': once }, at: '6m', fires: [n1] },
    silent('30m', { 'flotilla_unexpected_errors_total{instance="n1"}': once }),
  ],
  FlotillaNodeFenced: [
    // The alert fires even though the node recovers within seconds.
    { series: { 'flotilla_members_fenced{instance="n1"}': '0+0x4 1 0+0x100' }, at: '5m', fires: [{}] },
    silent('30m', { 'flotilla_members_fenced{instance="n1"}': always(0) }),
  ],
  FlotillaDrainLasts: [
    {
      series: { 'flotilla_node_draining{instance="n1"}': always(1), 'flotilla_node_fenced{instance="n1"}': always(0) },
      at: '62m',
      fires: [n1],
    },
    silent('90m', {
      'flotilla_node_draining{instance="n1"}': '1+0x200 0+0x200',
      'flotilla_node_draining{instance="n2"}': always(1),
      'flotilla_node_fenced{instance="n2"}': always(1),
    }),
  ],
  FlotillaDiskFills: [
    { series: { 'flotilla_disk_free_bytes{instance="n1"}': always(900 * 1024 ** 2) }, at: '6m', fires: [n1] },
    silent('30m', { 'flotilla_disk_free_bytes{instance="n1"}': always(2 * 1024 ** 3) }),
  ],
  FlotillaBackendDown: [
    {
      series: { ...enabled, 'flotilla_backend_up{instance="n1",pool="api",backend="b1"}': always(0) },
      at: '16m',
      fires: [{ pool: 'api', backend: 'b1' }],
    },
    { series: failing('dead'), at: '16m', fires: [{ pool: 'api', backend: 'b1' }] },
    { series: failing('busy'), at: '16m', fires: [{ pool: 'api', backend: 'b1' }] },
    silent('30m', failing('other-role')),
    // The backend is down briefly for a deployment.
    silent('30m', { ...enabled, 'flotilla_backend_up{instance="n1",pool="api",backend="b1"}': '1 0+0x40 1+0x200' }),
  ],
  FlotillaDiscoveryFault: [
    {
      series: { 'flotilla_discovery_fault{instance="n1",pool="api"}': always(1) },
      at: '16m',
      fires: [{ pool: 'api' }],
    },
    silent('30m', { 'flotilla_discovery_fault{instance="n1",pool="api"}': '1+0x20 0+0x200' }),
  ],
  FlotillaProviderDown: [
    {
      series: { 'flotilla_provider_up{instance="n1",provider="docker",member="n2"}': always(0) },
      at: '6m',
      fires: [{ provider: 'docker', member: 'n2' }],
    },
    silent('6m', {
      'flotilla_provider_up{instance="n1",provider="docker",member="n2"}': always(0),
      'flotilla_raft_has_leader{instance="n1"}': always(0),
    }),
  ],
  // promtool's clock starts at 0.
  FlotillaReloadFailed: [
    { series: { 'flotilla_last_reload_successful{instance="n1"}': always(0) }, at: '1m', fires: [{ instance: 'n1' }] },
    silent('1m', { 'flotilla_last_reload_successful{instance="n1"}': always(1) }),
  ],
  FlotillaCertificateEnds: [
    {
      series: {
        'flotilla_certificate_expiry_timestamp_seconds{instance="n1",use="listener",name="shop"}': always(
          13 * DAY_SECONDS,
        ),
        'flotilla_certificate_expiry_timestamp_seconds{instance="n1",use="node",name="n1"}': always(90 * DAY_SECONDS),
      },
      at: '1m',
      fires: [{ use: 'listener', name: 'shop' }],
    },
    silent('1m', {
      'flotilla_certificate_expiry_timestamp_seconds{instance="n1",use="node",name="n1"}': always(15 * DAY_SECONDS),
    }),
    {
      series: {
        'flotilla_certificate_expiry_timestamp_seconds{use="listener",name="fresh"}': always(6 * DAY_SECONDS),
        'flotilla_certificate_warning_timestamp_seconds{use="listener",name="fresh"}': always(4 * DAY_SECONDS),
        'flotilla_certificate_warning_timestamp_seconds{use="listener",name="stale"}': always(0),
      },
      at: '1m',
      fires: [{ use: 'listener', name: 'stale' }],
    },
  ],
  FlotillaCertificateIncomplete: [
    {
      series: { 'flotilla_certificate_chain_complete{instance="n1",name="shop"}': always(0) },
      at: '1m',
      fires: [{ name: 'shop' }],
    },
    silent('1m', { 'flotilla_certificate_chain_complete{instance="n1",name="shop"}': always(1) }),
  ],
  FlotillaBackupFailing: [
    { series: { 'flotilla_backup_failing{instance="n1"}': always(1) }, at: '31m', fires: [{ instance: 'n1' }] },
    silent('31m', { 'flotilla_backup_failing{instance="n1"}': always(0) }),
  ],
  FlotillaAcmeFailing: [
    { series: { 'flotilla_acme_failing{instance="n1",name="shop"}': always(1) }, at: '62m', fires: [{ name: 'shop' }] },
    // The CA is down for maintenance.
    silent('62m', { 'flotilla_acme_failing{instance="n1",name="shop"}': '1+0x100 0+0x200' }),
  ],
  FlotillaAcmeCertificateEnds: [
    {
      series: {
        'flotilla_acme_failing{instance="n1",name="shop"}': always(1),
        'flotilla_acme_expiry_timestamp_seconds{instance="n1",name="shop"}': always(DAY_SECONDS),
        'flotilla_acme_failing{instance="n1",name="early"}': always(1),
        'flotilla_acme_expiry_timestamp_seconds{instance="n1",name="early"}': always(20 * DAY_SECONDS),
        'flotilla_acme_failing{instance="n1",name="short-lived"}': always(0),
        'flotilla_acme_expiry_timestamp_seconds{instance="n1",name="short-lived"}': always(DAY_SECONDS),
      },
      at: '32m',
      fires: [{ name: 'shop' }],
    },
  ],
};
