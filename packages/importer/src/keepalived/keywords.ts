/** The outcomes of the keepalived keywords that do not affect the configuration. */
import type { Report } from '../translation/report.ts';
import { type Statement, subtree } from './parse.ts';

type Rule = readonly [keywords: RegExp, outcome: 'notNeeded' | 'different' | 'unsupported', message: string];

const HOOK = 'the node setting addressHook (docs/address-hook.md)';
const words = (list: string): RegExp => new RegExp(`^(?:${list.trim().split(/\s+/).join('|')})$`);

/** The first matching rule applies, also to everything in the statement's block. */
const RULES: readonly Rule[] = [
  [
    words(
      'notification_email\\w* smtp_(?:server|alert\\w*|helo_name|connect_timeout) no_\\w*email\\w* \\w*snmp\\w* enable_traps',
    ),
    'different',
    'Flotilla sends no mail or traps. Use its metrics and alert rules (docs/monitoring.md).',
  ],
  [
    words('notify_up notify_down quorum_up quorum_down lvs_notify_fifo\\w*'),
    'unsupported',
    'No script runs when a backend changes its state. Use `flotilla watch` or an alert (docs/monitoring.md).',
  ],
  [words('(?:vrrp_)?notify\\w*'), 'unsupported', `Run the script from ${HOOK}.`],
  [words('virtual_routes virtual_rules'), 'unsupported', `Add and remove these entries in ${HOOK}.`],
  [
    words('static_\\w+ net_namespace\\w* vrf (?:startup|shutdown)_script\\w*'),
    'unsupported',
    "Set this up with the machine's network or service manager.",
  ],
  [
    words('use_vmac\\w* use_ipvlan vmac_\\w+'),
    'different',
    'There is no virtual MAC address. The node announces its own with gratuitous ARP.',
  ],
  [words('no_accept'), 'unsupported', 'The holder accepts packets for the address. Block them in its firewall.'],
  [words('preempt_delay'), 'different', 'A preferred node gets its addresses back after 3 s.'],
  [
    words('vrrp_sync_group'),
    'different',
    'Each address moves on its own. Addresses with the same `prefer` are on the same node while it can hold them all.',
  ],
  [
    words('track_interface track_bfd bfd_instance'),
    'different',
    'An address moves if its own interface fails, or if only its holder cannot reach the backends of a pool.',
  ],
  [words('dont_track_primary'), 'different', 'An address moves if its own interface fails.'],
  [
    words('vrrp_strict strict_mode'),
    'different',
    'The holder always accepts packets for the address, which strict mode can prevent.',
  ],
  [
    words('vrrp_startup_delay interface_up_down_delays'),
    'different',
    'There is no such delay. A node can hold addresses as soon as it is ready.',
  ],
  [words('\\w*garp_master_refresh'), 'different', 'The holder repeats its announcement every 30 s.'],
  [
    words('(?:vrrp_)?(?:garp_(?:master_(?:delay|(?:refresh_)?repeat)|interval|extra_if|group)|gna_interval|min_garp)'),
    'different',
    'The number and timing of gratuitous ARP and neighbor advertisements cannot be configured.',
  ],
  [words('lvs_flush'), 'different', 'Flotilla does not remove existing IPVS services. Use `ipvsadm --clear`.'],
  [
    words('lvs_sync_daemon\\w*'),
    'different',
    'Connections survive the failure of a node only with the kernel engine (docs/kernel-engine.md).',
  ],
  [words('lvs_timeouts'), 'different', 'These timeouts are not imported. Review `timeouts` of the listeners.'],
  [
    words('default_interface'),
    'different',
    'For an address without `interface`, each node picks the one in its network.',
  ],
  [words('disable_local_igmp'), 'different', 'Nodes do not set net.ipv4.igmp_link_local_mcast_reports. Use sysctl.'],
  [words('enable_dbus'), 'different', 'There is no D-Bus interface. Use the API.'],
  [words('alpha'), 'different', 'All backends of a new pool get traffic until their first check.'],
  [
    words(`virtual_router_id authentication auth_hmac unicast_\\w+ mcast_\\w+ \\w*garp\\w* version accept debug
      native_ipv6 track_src_ip check_unicast_src \\w+_prio_\\w*advert skip_check_adv_addr
      promote_secondaries linkbeat_\\w+ \\w+_checksum\\w* kernel_rx_buf_size no_virtual_ipaddress`),
    'notNeeded',
    'Nodes agree on the holder of an address through leases, not VRRP.',
  ],
  [
    words(
      'omega ha_suspend warmup nat_mask net_mask ip_family \\w*log_all_failures fast_recovery tls_compliant regex_stack',
    ),
    'notNeeded',
    'This tunes the health checker of keepalived.',
  ],
  [
    words('inhibit_on_failure sorry_server_inhibit'),
    'different',
    'With the kernel engine, connections to a backend that is down are reset. With the proxy, they continue.',
  ],
  [
    words('quorum hysteresis lthreshold'),
    'different',
    'A pool serves clients as long as one backend is available and below its limit.',
  ],
  [
    words('persistence_granularity persistence_engine ops [sm]h-port flag-\\d'),
    'unsupported',
    'A backend is chosen per connection or UDP session, and sticky sessions use the whole client address.',
  ],
  [words('[sm]h-fallback'), 'notNeeded', 'Hashing always skips unavailable backends.'],
  [words('bindto bind_if bind_port http_protocol'), 'different', "Checks use the node's own address and HTTP/1.1."],
  [words('include'), 'unsupported', 'No file matches, or one cannot be read. Copy the files, and import with --root.'],
];

/** The settings in these blocks have meanings of their own. */
const OPAQUE_BLOCK = words('vrrp_script (?:vrrp_)?track_\\w+ virtual_ipaddress\\w* virtual_server_group SSL');
const PROCESS_SETTING = 'This configures the keepalived process.';

export function reportKeywords(statements: readonly Statement[], report: Report, isGlobal = false): void {
  for (const statement of statements) {
    const { keyword, directive, children } = statement;
    const rule = RULES.find(([keywords]) => keywords.test(keyword));
    const isAboutProcess = isGlobal || /^(?:global_defs|instance|use_pid_dir|child_wait_time)$/.test(keyword);
    if (rule !== undefined) for (const inner of subtree(statement)) report[rule[1]](inner.directive, rule[2]);
    else if (isAboutProcess) report.notNeeded(directive, PROCESS_SETTING);
    if (rule === undefined && !OPAQUE_BLOCK.test(keyword)) reportKeywords(children, report, isAboutProcess);
  }
}
