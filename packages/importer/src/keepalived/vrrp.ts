/** Merges the VRRP instances of all machines into virtual addresses. */
import { canonicalIp, isIpv6 } from '@flotilla/shared';
import { LEASE_DEFAULT_MS, LEASE_MIN_MS } from '@flotilla/shared/schema';
import type { ImportContext } from '../translation/context.ts';
import { validName, type VirtualAddress } from '../translation/draft.ts';
import type { Report } from '../translation/report.ts';
import { childOf, childrenOf, definitionOf, type Machine, origin, type Statement, subtree, valueOf } from './parse.ts';
import { coverageOf } from './scripts.ts';

/** One machine's declaration of an address. */
interface Claim {
  readonly ip: string;
  readonly prefix: string | undefined;
  readonly entry: Statement;
  readonly instance: Statement;
  readonly machine: Machine;
  /** The address follows a database, so a node must not take it. */
  readonly isWithheld: boolean;
}

const DEFAULT_PRIORITY = 100;
/** VRRP gives up on the master after this many missing advertisements (RFC 9568 section 6.1). */
const DEFAULT_ADVERTS_COUNT = 3;
const TRACKER = /^(?:vrrp_script|(?:vrrp_)?track_(?:process|file))$/;

export function translateInstances(machines: readonly Machine[], context: ImportContext): void {
  const claims = machines.flatMap((machine) =>
    machine.statements.flatMap((statement) => {
      if (TRACKER.test(statement.keyword))
        for (const { directive } of subtree(statement))
          context.report.notNeeded(directive, 'See the instances that track this check.');
      return statement.keyword === 'vrrp_instance' ? claimsOf(statement, [machine, ...machines], context) : [];
    }),
  );
  for (const group of Map.groupBy(claims, ({ ip }) => ip).values())
    if (!group.some(({ isWithheld }) => isWithheld)) addAddress(group, context);
    else for (const { entry } of group) context.report.unsupported(entry.directive, 'It was left out: see its check.');
}

/** The first of `machines` has the instance. */
function claimsOf(instance: Statement, machines: readonly [Machine, ...Machine[]], context: ImportContext): Claim[] {
  const { report } = context;
  const lists = childrenOf(instance, 'virtual_ipaddress', 'virtual_ipaddress_excluded');
  const settings = childrenOf(instance, 'interface', 'state', 'priority', 'preempt', 'nopreempt');
  for (const { directive } of [instance, ...lists, ...settings]) report.translated(directive);
  translateTimers(instance, machines[0], context);
  const entries = lists.flatMap(({ children }) => children);
  if (entries.length === 0)
    report.unsupported(instance.directive, 'It has no address. If a script moves one, see docs/address-hook.md.');
  // The instances of a sync group fail together, so the check of one decides about the addresses of all.
  const groups = syncGroupsOf(instance, machines[0]);
  const peers = machines[0].statements.filter(
    (other) => other.keyword === 'vrrp_instance' && syncGroupsOf(other, machines[0]).some((it) => groups.includes(it)),
  );
  const isWithheld = [...new Set([instance, ...peers])].some((each) => tracksDatabase(each, machines, context));
  return entries.flatMap((entry) => {
    const [written = '', prefix] = entry.keyword.split('/');
    const ip = canonicalIp(written);
    if (ip === null) report.unsupported(entry.directive, 'This is not an IP address. Add it to steering.addresses.');
    else if (/^fe[89ab].:/.test(ip)) report.notNeeded(entry.directive, 'Only VRRP needs a link-local address.');
    else return [{ ip, prefix, entry, instance, machine: machines[0], isWithheld }];
    return [];
  });
}

/** All addresses share one `leaseMs`, so the fastest instance decides. Longer times than the default gain nothing. */
function translateTimers(instance: Statement, { statements }: Machine, { draft, report }: ImportContext): void {
  const intervalMs = Number(valueOf(instance, 'advert_int') ?? 1) * 1_000;
  const globals = statements.findLast(({ keyword }) => keyword === 'global_defs');
  const adverts = childOf(instance, 'down_timer_adverts') ?? childOf(globals, 'vrrp_down_timer_adverts');
  const downMs = Math.round(intervalMs * Number(adverts?.args[0] ?? DEFAULT_ADVERTS_COUNT));
  const leaseMs = Math.max(LEASE_MIN_MS, downMs);
  const isShort = downMs > 0 && leaseMs < LEASE_DEFAULT_MS;
  if (isShort) draft.leaseMs = Math.min(leaseMs, draft.leaseMs ?? Infinity);
  const limit = downMs < LEASE_MIN_MS ? ', which is the minimum' : '';
  const difference = `\`steering.leaseMs\` is at most ${leaseMs}${limit}. It applies to all addresses, and needs nftables on the nodes.`;
  for (const { directive } of [
    ...childrenOf(instance, 'advert_int', 'down_timer_adverts'),
    ...(adverts ? [adverts] : []),
  ])
    if (isShort) report.different(directive, difference);
    else report.notNeeded(directive, 'The default lease fails over at least as fast.');
}

function syncGroupsOf(instance: Statement, machine: Machine | undefined): Statement[] {
  return (machine?.statements ?? []).filter(
    (group) =>
      group.keyword === 'vrrp_sync_group' &&
      childOf(group, 'group')?.children.some(({ keyword, args }) =>
        [keyword, ...args].includes(instance.args[0] ?? ''),
      ),
  );
}

function tracksDatabase(instance: Statement, machines: readonly Machine[], context: ImportContext): boolean {
  const { report } = context;
  const groups = syncGroupsOf(instance, machines[0]);
  const lists = [instance, ...groups].flatMap((block) =>
    childrenOf(block, 'track_script', 'track_process', 'track_file'),
  );
  const addresses = childrenOf(instance, 'virtual_ipaddress').flatMap(({ children }) =>
    children.map(({ keyword }) => keyword.replace(/\/.*/, '')),
  );
  const outcomes = lists.flatMap((list) => {
    report.notNeeded(list.directive, 'Only ready nodes hold addresses.');
    return list.children.map(({ directive, keyword: name, args }) => {
      const definition = definitionOf(machines, TRACKER, name);
      const { outcome, advice } = coverageOf(
        childOf(definition, 'script', 'process', 'file'),
        name,
        addresses,
        context,
      );
      report[outcome](directive, advice);
      if ([...args, ...(childOf(definition, 'weight')?.args ?? [])].includes('reverse'))
        report.different(directive, 'A check cannot be reversed: nodes hold addresses while they are ready.');
      if (outcome === 'notNeeded' && definition !== undefined) reportTuning(definition, report);
      return outcome;
    });
  });
  return outcomes.includes('unsafe');
}

/** Reports the settings of a check that the readiness of the node replaces. */
function reportTuning(definition: Statement, report: Report): void {
  for (const { directive, args } of childrenOf(definition, 'weight'))
    if (Number(args[0]) !== 0)
      report.different(directive, 'A node that is not ready holds no address, whatever its priority would be.');
  const timers = childrenOf(
    definition,
    'interval',
    'timeout',
    'rise',
    'fall',
    'delay',
    'fork_delay',
    'terminate_delay',
  );
  for (const { directive } of timers)
    report.different(directive, 'The readiness of the node and `steering.leaseMs` decide when an address moves.');
  for (const { directive } of childrenOf(definition, 'quorum', 'quorum_max'))
    report.different(directive, 'Processes are not counted: nodes hold addresses while they are ready.');
}

function addAddress(claims: readonly Claim[], { draft, report }: ImportContext): void {
  const [first] = claims;
  if (first === undefined) return;
  const prefix = claims.find((claim) => claim.prefix !== undefined)?.prefix ?? (isIpv6(first.ip) ? 128 : 32);
  const devices = new Set(claims.map(deviceOf));
  const [device] = devices;
  const address: VirtualAddress = {
    name: draft.names.addresses.take(first.instance.args[0] ?? first.ip),
    address: `${first.ip}/${prefix}`,
    interface: devices.size === 1 ? (device ?? null) : null,
    prefer: preferredNodes(claims, report),
  };
  for (const { entry, instance } of claims) {
    draft.comment(address, origin(instance));
    report.translated(entry.directive);
    if (devices.size > 1)
      report.different(
        entry.directive,
        'The machines name different interfaces, so each node picks the one in its network.',
      );
    if (entry.args.some((word) => /^(?:label|peer|use_vmac)$/.test(word)))
      report.different(entry.directive, 'The address gets no label, peer or virtual MAC address.');
    if (
      /\b(?:no_track|preferred_lft|noprefixroute|home|autojoin|brd|broadcast|nodad|mngtmpaddr|scope (?!global))/.test(
        entry.args.join(' '),
      )
    )
      report.different(entry.directive, 'The address is added without these options.');
  }
  draft.addresses.push(address);
}

function deviceOf({ entry: { args }, instance }: Claim): string | undefined {
  return args.includes('dev') ? args[args.indexOf('dev') + 1] : valueOf(instance, 'interface');
}

function preferredNodes(claims: readonly Claim[], report: Report): string[] {
  const priorityOf = ({ instance }: Claim): number => Number(valueOf(instance, 'priority') ?? DEFAULT_PRIORITY);
  const ranked = claims.toSorted((a, b) => priorityOf(b) - priorityOf(a));
  const best = ranked[0]?.instance;
  // keepalived ignores nopreempt on a machine that starts as master.
  if (childOf(best, 'nopreempt') !== undefined && valueOf(best, 'state') !== 'MASTER') return [];
  if (claims.length > 1 && new Set(claims.map(priorityOf)).size === 1) return [];
  const names = ranked.flatMap(({ machine: { name } }) => (name === null ? [] : [validName(name)]));
  const isKnown = claims.length > 1 && new Set(names).size === claims.length;
  const difference = isKnown
    ? `\`prefer\` lists the nodes ${names.join(', ')}. Give the nodes these IDs, or edit the list.`
    : 'The address goes to any ready node. To keep a preferred one, list the node IDs in `prefer`.';
  for (const { instance } of claims)
    report.different((childOf(instance, 'priority') ?? instance).directive, difference);
  return isKnown ? names : [];
}
