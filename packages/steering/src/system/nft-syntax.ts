/** The pieces of `nft` syntax that several rulesets use. */
import { isV6 } from './ip.ts';

export const SYN = 'tcp flags & (syn | ack) == syn';

export const familyOf = (ip: string): 'ip' | 'ip6' => (isV6(ip) ? 'ip6' : 'ip');

/** The name of the chain for one address. */
export const chainName = (prefix: string, ip: string): string => `${prefix}_${ip.replace(/\W/g, '_')}`;

export const chain = (name: string, rules: readonly string[]): string[] => [`chain ${name} {`, ...rules, '}'];

/** A chain without rules is left out, because its hook alone would slow all packets. */
export function baseChain(name: string, hook: string, priority: number | string, rules: readonly string[]): string[] {
  return rules.length === 0 ? [] : chain(name, [`type filter hook ${hook} priority ${priority};`, ...rules]);
}
