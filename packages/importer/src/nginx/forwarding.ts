/** Finds the steps of a rewrite script whose result depends on a forwarding header that Flotilla replaces or hides. */
import { isHiddenHeader } from '../translation/forwarding-headers.ts';
import type { Statement } from './parse.ts';
import type { Branch, Site } from './site.ts';
import { variablesIn } from './variables.ts';

export const HIDDEN_HEADER =
  'Conditions see a forwarding header only if a trusted proxy has sent it. Name the proxy in set_real_ip_from, and import again.';

/** An `if` counts if it reads such a header in any way, and a `set` if it does so through a map. */
export function testsHiddenHeader({ name, args }: Statement, { variables }: Branch, site: Site): boolean {
  if (name !== 'if' && name !== 'set') return false;
  const visited = new Set<string>();
  const reads = (variable: string, isTested: boolean): boolean => {
    const map = site.maps.get(variable);
    if (map === undefined) {
      const own = variable.startsWith('http_') ? [variable.slice('http_'.length).replaceAll('_', '-')] : [];
      const copied = Array.from(variables.get(variable)?.matchAll(/%\{header\.([^}]+)\}/g) ?? [], ([, it = '']) => it);
      return isTested && [...own, ...copied].some((header) => isHiddenHeader(header, site.trustedProxies));
    }
    if (visited.has(variable)) return false;
    visited.add(variable);
    const texts = [...map.args.slice(0, -1), ...(map.children ?? []).flatMap((entry) => entry.args)];
    return texts.flatMap(variablesIn).some((source) => reads(source, true));
  };
  return args.flatMap(variablesIn).some((variable) => reads(variable, name === 'if'));
}
