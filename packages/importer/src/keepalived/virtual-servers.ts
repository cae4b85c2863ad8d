/** Translates virtual servers into listeners and pools. The machines of a cluster usually repeat the same ones. */
import type { ImportContext } from '../translation/context.ts';
import type { Listener, Pool } from '../translation/draft.ts';
import { endpointsOf } from './endpoints.ts';
import { EngineChooser, METHOD_KEYWORDS } from './engine.ts';
import { childOf, childrenOf, definitionOf, type Machine, origin, type Statement, subtree, valueOf } from './parse.ts';
import { CLOSED_ADVICE, type Service, translatePool, type TranslatedPool } from './pool.ts';

interface Added {
  readonly statement: Statement;
  readonly listener: Listener;
  readonly pool: Pool;
  /** The pool as it was translated, to compare it with that of another machine. */
  readonly signature: string;
  readonly obstacle: string | undefined;
}

export class VirtualServers {
  readonly #context: ImportContext;
  readonly #engines: EngineChooser;
  readonly #added = new Map<string, Added>();

  constructor(context: ImportContext) {
    this.#context = context;
    this.#engines = new EngineChooser(context.draft);
  }

  /** The first of `machines` has the statement. */
  translate(statement: Statement, machines: readonly Machine[]): void {
    const { report } = this.#context;
    const protocol = valueOf(statement, 'protocol')?.toLowerCase() ?? 'tcp';
    const endpoints = endpointsOf(statement, machines, report);
    if (endpoints.length === 0 || (protocol !== 'tcp' && protocol !== 'udp')) {
      if (endpoints.length > 0) report.unsupported(statement.directive, 'Flotilla balances only TCP and UDP.');
      report.omissions.add(statement.directive);
      for (const { directive } of subtree(statement).slice(1))
        report.unsupported(directive, 'Its virtual server was left out.');
      return;
    }
    for (const { directive } of [statement, ...childrenOf(statement, 'protocol')]) report.translated(directive);
    const method = valueOf(statement, 'lb_kind', 'lvs_method')?.toUpperCase() ?? 'NAT';
    const ssl = definitionOf(machines, /^SSL$/);
    for (const [port, group] of Map.groupBy(endpoints, (endpoint) => endpoint.port))
      this.#translateService({ statement, protocol, port, method, ssl }, [...new Set(group.map(({ ip }) => ip))]);
  }

  #translateService(service: Service, ips: string[]): void {
    const { draft, report } = this.#context;
    const { statement, protocol, port } = service;
    const translated = translatePool(service, this.#context);
    const key = `${protocol} ${port} ${ips.toSorted().join(' ')}`;
    const added = this.#added.getOrInsertComputed(key, () => this.#add(service, ips, translated));
    for (const item of [added.listener, added.pool]) draft.comment(item, origin(statement));
    const differs = added.signature !== signatureOf(translated);
    if (differs) {
      const { file, line } = added.statement.directive;
      const advice = `It differs from the virtual server at ${file}:${line}, which was used. Merge them by hand.`;
      if (translated.isDatabase) report.unsafe(statement.directive, `${advice} ${CLOSED_ADVICE}`);
      else report.unsupported(statement.directive, advice);
    }
    if (translated.isClosed || (differs && translated.isDatabase)) {
      for (const backend of added.pool.backends ?? []) backend.state = 'maintenance';
      draft.comment(
        added.pool,
        'CLOSED: add a health check of the database role, then remove `state` from the backends.',
      );
    }
    this.#reportForwarding(statement, added);
  }

  #add(service: Service, ips: string[], translated: TranslatedPool): Added {
    const { draft } = this.#context;
    const { statement, protocol, port } = service;
    const virtual = draft.addresses.find(({ address }) => address.startsWith(`${ips[0]}/`));
    const label = statement.args[0] === 'group' ? statement.args[1] : (virtual?.name ?? ips[0]);
    const name = `${label}-${port}${protocol === 'udp' ? '-udp' : ''}`;
    const { fields, obstacle } = this.#engines.choose(service, ips, translated.servers);
    const pool: Pool = { name: draft.names.pools.take(name), ...structuredClone(translated.pool) };
    const routes = [{ pool: pool.name }];
    const listener = { name: draft.names.listeners.take(name), protocol, port, addresses: ips, ...fields, routes };
    draft.pools.push(pool);
    draft.listeners.push(listener);
    return { statement, listener, pool, signature: signatureOf(translated), obstacle };
  }

  #reportForwarding(statement: Statement, { listener, pool, obstacle }: Added): void {
    const { report } = this.#context;
    for (const { keyword, directive } of subtree(statement))
      if (METHOD_KEYWORDS.includes(keyword)) report.translated(directive);
    const method = (childOf(statement, 'lb_kind', 'lvs_method') ?? statement).directive;
    if (obstacle !== undefined) {
      const effect = "Backends must listen on their own address, and see a node's address instead of the client's";
      report.different(
        method,
        `The proxy connects to the backends, because ${obstacle}. ${effect} (docs/kernel-engine.md).`,
      );
      return;
    }
    if (typeof listener.gateway === 'string')
      report.different(method, `Check that the backends' default gateway is the address "${listener.gateway}".`);
    const scheduler = (childOf(statement, 'lb_algo', 'lvs_sched') ?? statement).directive;
    if (pool.algorithm === 'least-connections' || pool.algorithm === 'p2c')
      report.different(scheduler, 'The kernel engine distributes connections by weight, not by load.');
    for (const { directive } of pool.affinity === null ? [] : childrenOf(statement, 'persistence_timeout'))
      report.different(
        directive,
        "The kernel engine hashes the client's address, so some clients move if backends change.",
      );
  }
}

/** The order of the real servers does not matter. */
function signatureOf({ pool }: TranslatedPool): string {
  return JSON.stringify({ ...pool, backends: pool.backends?.toSorted((a, b) => a.address.localeCompare(b.address)) });
}
