/**
 * Lists the types of `@flotilla/plugin` and their members. TypeScript has no compiler API, so this relies on the layout
 * that the formatter gives the file. The type checker compares the signatures, through the plug-in in `plugins`.
 */
import type { Checkout } from './checkout.ts';
import type { Facts } from './facts.ts';

const CONTRACT = 'packages/shared/src/contract/filter.ts';
/** The types whose values a plug-in creates. A new member of these must be optional. */
const CREATED_BY_PLUGINS = new Set(['HttpFilter', 'LocalResponse', 'Subrequest']);

export function pluginFacts(checkout: Checkout): Facts {
  if (!checkout.has(CONTRACT)) return {};
  const facts: Facts = {};
  const source = checkout.read(CONTRACT);
  for (const [, name = ''] of source.matchAll(/^export (?:type|interface) (\w+)/gm)) facts[name] = {};
  for (const [, name = '', body = ''] of source.matchAll(/^export interface (\w+)(.*?)^\}/gms)) {
    for (const [, member, optional] of body.matchAll(/^ {2}(?:readonly )?(\w+)(\?)?[:(<]/gm)) {
      const isRequired = optional === undefined && CREATED_BY_PLUGINS.has(name);
      facts[`${name}.${member}`] = isRequired ? { required: true } : {};
    }
  }
  if (checkout.read('package.json').includes('"@flotilla/plugin"')) facts['package @flotilla/plugin'] = {};
  return facts;
}
