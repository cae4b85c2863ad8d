/** Decides which namespace may use each host name of an IngressClass. */
import { isHostName } from '@flotilla/shared/schema';
import type { Output } from './output.ts';
import { ACME_PATH, textOf } from './paths.ts';
import { settingsOf } from './settings.ts';
import type { Ingress, IngressClass } from './types.ts';

const OWNERS_ANNOTATION = 'flotilla.dev/host-owners';
/** The name of the rules without a host, which apply to all names that no other rule has. */
export const ANY_HOST = '*';

/** A name from `server-alias`, which has the rules of `target`, or from `from-to-www-redirect`, which redirects to it. */
export interface Alias {
  readonly ingress: Ingress;
  readonly name: string;
  readonly target: string;
  readonly redirects: boolean;
}

export const nameOf = ({ host = '' }: { readonly host?: string }): string => (host === '' ? ANY_HOST : host);

/** Returns the wildcard that covers a name. A wildcard stands for exactly one label. */
export const wildcardOf = (host: string): string => host.replace(/^[^.]+(?=\.)/, '*');

const isValid = (host: string): boolean => host === ANY_HOST || isHostName(host.replace(/^\*\./, ''));

/**
 * `ingresses` are sorted by age. Returns those that may use each host, in the same order. A namespace keeps a host that
 * it already owns (`isHeld`). A free host goes to the oldest Ingress, and to a rule before an alias.
 */
export function claimHosts(
  ingressClass: IngressClass,
  ingresses: readonly Ingress[],
  output: Output,
  isHeld: (ingress: Ingress, host: string) => boolean,
) {
  const assigned = assignedHosts(ingressClass, output);
  const claimed = new Map<string, readonly string[]>();
  const hosts = new Map<string, Ingress[]>();
  // A canary only modifies another Ingress, so it must not take a host or a path from it.
  const ordered = ingresses.toSorted((a, b) => Number(settingsOf(a).isCanary) - Number(settingsOf(b).isCanary));
  const wanted = ordered.flatMap(aliasesOf);
  const keep = (ingress: Ingress, host: string): void => {
    if (isHeld(ingress, host)) claimed.getOrInsert(host, [ingress.metadata.namespace ?? '']);
  };
  for (const ingress of ordered) for (const host of hostsOf(ingress)) keep(ingress, host);
  for (const { ingress, name } of wanted) keep(ingress, name);
  const claim = (ingress: Ingress, host: string): boolean => {
    const { namespace = '' } = ingress.metadata;
    if (!isValid(host)) {
      output.warn(ingress, 'InvalidHost', `${host} is not served, because it is not a valid host name.`);
      return false;
    }
    const wildcard = wildcardOf(host);
    const owners = assigned.get(host) ?? assigned.get(wildcard) ?? claimed.get(host) ?? claimed.get(wildcard);
    if (owners?.includes(namespace) === false) {
      const subject = host === ANY_HOST ? 'Rules without a host are' : `${host} is`;
      const advice = `Use another host, or have it assigned in ${OWNERS_ANNOTATION} of the IngressClass.`;
      output.warn(ingress, 'HostConflict', `${subject} not served, because another namespace owns it. ${advice}`);
      return false;
    }
    claimed.set(host, [namespace]);
    return true;
  };
  for (const ingress of ordered)
    for (const host of hostsOf(ingress)) if (claim(ingress, host)) hosts.getOrInsert(host, []).push(ingress);
  const aliases = new Map<string, Alias>();
  for (const alias of wanted) {
    const { ingress, name, target } = alias;
    if (!hosts.get(target)?.includes(ingress) || !claim(ingress, name)) continue;
    const isFree = (hosts.get(name) ?? []).every((user) => hasOnlyChallenges(user, name));
    if (isFree && aliases.getOrInsert(name, alias).target === target) continue;
    if (!hostsOf(ingress).has(name))
      output.warn(ingress, 'HostConflict', `${name} does not lead to ${target}, because a rule or an alias has it.`);
  }
  const generalOf = (host: string): string => {
    const wildcard = aliases.get(wildcardOf(host))?.target ?? wildcardOf(host);
    return hosts.has(wildcard) ? wildcard : ANY_HOST;
  };
  // A challenge must not take the other paths of its name from a more general rule of the same namespace.
  for (const [name, users] of hosts) {
    if (name.startsWith('*') || aliases.has(name) || !users.every((user) => hasOnlyChallenges(user, name))) continue;
    const target = generalOf(name);
    const ingress = users.find((user) =>
      hosts.get(target)?.every((it) => it.metadata.namespace === user.metadata.namespace),
    );
    if (ingress !== undefined) aliases.set(name, { ingress, name, target, redirects: false });
  }
  // Until its owner uses an assigned host, the host must not reach a more general rule of another namespace.
  for (const [host, owners] of assigned) {
    const general = hosts.get(generalOf(host)) ?? [];
    if (
      !hosts.has(host) &&
      !aliases.has(host) &&
      general.some(({ metadata }) => !owners.includes(metadata.namespace ?? ''))
    )
      hosts.set(host, []);
  }
  return { hosts, aliases };
}

/** cert-manager adds such an Ingress for each name while it orders a certificate. That must not switch an alias off. */
function hasOnlyChallenges({ spec }: Ingress, host: string): boolean {
  const paths = (spec?.rules ?? []).filter((rule) => nameOf(rule) === host).flatMap(({ http }) => http?.paths ?? []);
  return spec?.defaultBackend === undefined && paths.length > 0 && paths.every((path) => ACME_PATH.test(textOf(path)));
}

/** Returns the hosts and the aliases that an Ingress claims. */
export function namesOf(ingress: Ingress): string[] {
  return [...hostsOf(ingress), ...aliasesOf(ingress).map(({ name }) => name)];
}

function aliasesOf(ingress: Ingress): Alias[] {
  const { aliases, redirectsWww, isCanary } = settingsOf(ingress);
  if (isCanary || (aliases.length === 0 && !redirectsWww)) return [];
  const hosts = [...hostsOf(ingress)].filter((host) => host !== ANY_HOST);
  const names = aliases.filter((name) => name !== ANY_HOST);
  const redirected = redirectsWww ? hosts.filter((host) => !host.startsWith('*')) : [];
  return [
    ...hosts.slice(0, 1).flatMap((target) => names.map((name) => ({ ingress, name, target, redirects: false }))),
    ...redirected.map((target) => {
      const name = target.startsWith('www.') ? target.slice('www.'.length) : `www.${target}`;
      return { ingress, name, target, redirects: true };
    }),
  ];
}

/** The hosts under `tls` claim nothing, because certificates are used only for the hosts of rules. */
function hostsOf({ spec }: Ingress): Set<string> {
  const rules = spec?.rules ?? [];
  return new Set(rules.length === 0 && spec?.defaultBackend !== undefined ? [ANY_HOST] : rules.map(nameOf));
}

function assignedHosts(ingressClass: IngressClass, output: Output): Map<string, string[]> {
  const assigned = new Map<string, string[]>();
  for (const entry of ingressClass.metadata.annotations?.[OWNERS_ANNOTATION]?.match(/[^,\n]+/g) ?? []) {
    const [, host = '', namespace] = /^\s*([^\s=]+)\s*=\s*(\S+)\s*$/.exec(entry.toLowerCase()) ?? [];
    if (isValid(host) && namespace !== undefined) assigned.set(host, [...(assigned.get(host) ?? []), namespace]);
    else if (entry.trim() !== '')
      output.warn(ingressClass, 'InvalidAnnotation', `${OWNERS_ANNOTATION} has "${entry}". Write HOST=NAMESPACE.`);
  }
  return assigned;
}
