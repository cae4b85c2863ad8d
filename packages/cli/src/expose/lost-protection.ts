/** Checks that the edit of `expose` lets no request reach a backend with fewer access rules than it needed before. */
import { type Document, isForHost, poolsOf, type SiteView, viewOf } from '@flotilla/shared/apps';
import { accessView, BackendAnalysis, exampleText } from '@flotilla/shared/runtime';
import type { CliError } from '../cli-error.ts';
import { refusal } from './refusal.ts';
import { isHidden, type RunningSite } from './running-site.ts';

export interface Opening {
  /** The name and the listener under which the request has needed the rule. */
  readonly view: SiteView;
  /** The pools through which it has reached the backend there. */
  readonly pools: readonly string[];
  readonly rule: string;
  readonly openUrl: string;
  readonly closedUrl: string;
}

export interface Discovered {
  readonly pool: string;
  readonly backends: readonly { readonly address: string }[];
}

interface Subject {
  readonly host: string;
  readonly running: RunningSite;
  readonly discovered: readonly Discovered[] | undefined;
}

export function findOpening(current: Document, edited: Document, subject: Subject): Opening | null {
  const { host, running, discovered = [] } = subject;
  const found = new Map(discovered.map(({ pool, backends }) => [pool, backends]));
  const accessViewOf = ({ listeners, pools }: Document) =>
    accessView({
      listeners,
      pools: pools.map((pool) => ({ ...pool, backends: [...(pool.backends ?? []), ...(found.get(pool.name) ?? [])] })),
    });
  const [before, after] = [accessViewOf(current), accessViewOf(edited)];
  const servers = isHidden(running.listener, host) ? [] : before.backendsOf(running.main?.pool ?? '');
  const analysis = new BackendAnalysis({ isStrict: true });
  const changedPools = edited.pools.filter((pool) => !current.pools.includes(pool)).map(({ name }) => name);
  for (const { open, closed, rule } of analysis.openings(before, after, changedPools)) {
    const listener = current.listeners.find(({ name }) => name === closed.entrance.listener.name);
    const route = listener?.routes[closed.entrance.at];
    if (listener === undefined || route === undefined) continue;
    const pools = poolsOf(route);
    // Two names with different rules may have had the same servers all along. Both can then get a further one.
    const isSibling =
      !isForHost(route, host) &&
      closed.request.host !== open.request.host &&
      open.entrance.listener.name === running.listener.name &&
      pools.flatMap(before.backendsOf).some((backend) => servers.includes(backend));
    if (isSibling) continue;
    const [openUrl = '', closedUrl = ''] = [open, closed].map(({ request, entrance }) =>
      exampleText(request, entrance.listener.protocol, entrance.listener.port),
    );
    return { view: viewOf(listener, closed.request.host), pools, rule: rule.label, openUrl, closedUrl };
  }
  if (analysis.isExhausted)
    throw refusal('too many routes lead to these backends to check their access rules', `add the route for ${host}`);
  return null;
}

export const openingRefusal = ({ rule, openUrl, closedUrl }: Opening): CliError =>
  refusal(
    `${openUrl} would reach a backend without the ${rule} that protects it at ${closedUrl}`,
    'add the backends or the route, with the access rules that they need',
    'If the site is meant to be open, add --public instead.',
  );
