/** Translates `types` and `default_type` into filters that set the Content-Type of static files. */
import type { Filter } from '../translation/draft.ts';
import type { Scope } from './scope.ts';
import type { Site } from './site.ts';

const TYPES_MAX_COUNT = 8;

/** Translates the media types that a server or location defines. Those of the `http` block are the usual ones. */
export function typeFilters(scope: Scope, site: Site): Filter[] {
  const typed = (type: string, when?: Filter['when']): Filter => ({
    type: 'headers',
    ...(when !== undefined && { when }),
    response: { set: { 'Content-Type': type }, statuses: [200, 206] },
  });
  const blocks = scope.all('types').filter((block) => !site.scope.children.includes(block));
  const entries = blocks.flatMap(({ children }) => children ?? []);
  const fallback = scope.use('default_type');
  const type = fallback?.args[0] ?? 'text/plain';
  if (entries.length > TYPES_MAX_COUNT) {
    for (const block of blocks) site.report.different(block, "The list is too long, so Flotilla's own types apply.");
    return [];
  }
  for (const block of blocks) site.report.translated(block);
  for (const block of blocks.filter(({ children }) => (children?.length ?? 0) > 0))
    site.report.different(block, 'These extensions are case-sensitive.');
  if (blocks.length > 0 && entries.length === 0) return [typed(type)];
  const listed = entries.map(({ name, args }) => typed(name, { pathSuffix: args.map((ending) => `.${ending}`) }));
  const isDefault = fallback === undefined || type === 'application/octet-stream';
  return isDefault ? listed : [...listed, typed(type, { pathRegex: '/[^./]+$' })];
}
