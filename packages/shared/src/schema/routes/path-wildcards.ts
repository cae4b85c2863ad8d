/** Warns about paths such as `/admin/*`. They match only a literal asterisk, so a rule with one protects nothing. */
import type { RelationContext } from '../language/relation-context.ts';

interface PathConditions {
  readonly path?: string | null;
  readonly pathPrefix?: string | null;
  readonly not?: readonly PathConditions[];
}

export function warnOfWildcards(conditions: PathConditions | undefined, path: string, context: RelationContext): void {
  for (const name of ['path', 'pathPrefix'] as const)
    if (conditions?.[name]?.includes('*') === true)
      context.warnings.add(`${path}.${name}`, '"*" is not a wildcard here; use pathPrefix without it, or pathRegex');
  for (const [at, each] of (conditions?.not ?? []).entries()) warnOfWildcards(each, `${path}.not[${at}]`, context);
}
