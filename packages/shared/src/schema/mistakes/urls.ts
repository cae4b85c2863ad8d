/** Compares the hosts and paths of conditions, for the rules about mistakes. */
import { configuredPathKey, hasPathPrefix } from '../../http/index.ts';

export interface UrlConditions {
  readonly host?: string | null;
  readonly path?: string | null;
  readonly pathPrefix?: string | null;
}

export const hostOf = ({ host }: UrlConditions): string | null => host?.toLowerCase().replace(/\.$/, '') ?? null;

/** Whether `wide` allows the host of `narrow`, which may be a wildcard. */
function allowsHost(wide: UrlConditions, narrow: UrlConditions): boolean {
  const [own, other] = [hostOf(wide) ?? '*', hostOf(narrow) ?? '*'];
  return own.startsWith('*') ? other.endsWith(own.slice(1)) : own === other;
}

function allowsPath(wide: UrlConditions, narrow: UrlConditions): boolean {
  const [own = '', other = ''] = [wide, narrow].map(({ path, pathPrefix }) =>
    configuredPathKey(path ?? pathPrefix ?? '/'),
  );
  return typeof wide.path === 'string' ? own === other && typeof narrow.path === 'string' : hasPathPrefix(own, other);
}

/** Whether some URL has the host and the path of both. Their other conditions are ignored. */
export const shareUrls = (a: UrlConditions, b: UrlConditions): boolean =>
  (allowsHost(a, b) || allowsHost(b, a)) && (allowsPath(a, b) || allowsPath(b, a));
