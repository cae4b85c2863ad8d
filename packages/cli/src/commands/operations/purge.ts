/** `flotilla purge`: removes stored responses from the cache of all nodes. */
import type { Command } from 'commander';
import { canonicalHost, EXIT } from '@flotilla/shared';
import { remarkIfAppName } from '../../apps/index.ts';
import { CliError } from '../../cli-error.ts';
import { ApiError } from '../../client/index.ts';
import { apiCommand, type ApiContext } from '../../command-base/index.ts';
import { FAILOVER } from '../../limits.ts';
import { showDone, warn } from '../../output/index.ts';
import { nodesText, reportUnconfirmed } from './confirmation.ts';

export function purgeCommand(): Command {
  return apiCommand('purge', 'Remove stored responses from the cache of all nodes')
    .argument('<host[/prefix]>', 'a host or *.NAME, optionally with the beginning of a path; or a URL')
    .option('--exact', 'remove only this URL, not all that begin with it; a query implies this')
    .run(purge)
    .examples(
      'purge example.com',
      'purge example.com/blog/',
      "purge 'example.com/?p=7'",
      'purge example.com/ --exact',
      "purge '*.example.com'",
    );
}

interface PurgeTarget {
  readonly host: string;
  readonly pathPrefix: string;
  /** Present if only one URL is purged. */
  readonly query?: string;
}

/** A purge concerns all schemes and ports. A final `*` is how other caches write a prefix. */
export function parsePurgeTarget(text: string, isExact = false): PurgeTarget {
  const [, authority = '', path = '', query] = /^(?:https?:\/\/)?([^/?#]*)([^?#]*)(?:\?([^#]*))?/i.exec(text) ?? [];
  const host = canonicalHost(authority) ?? canonicalHost(authority.replace(/:\d+$/, ''));
  if (host === null)
    throw new CliError(EXIT.usage, `${JSON.stringify(text)} does not begin with a host, as in example.com/blog/`);
  if (isExact || query !== undefined) return { host, pathPrefix: path || '/', query: query ?? '' };
  return { host, pathPrefix: path.replace(/\*$/, '') || '/' };
}

async function purge({ client, format }: ApiContext, text: string, options: { exact?: boolean }): Promise<void> {
  const target = parsePurgeTarget(text, options.exact);
  const { query, ...prefix } = target;
  const send = (body: PurgeTarget) => client.call('POST /v1/cache/purge', { ...FAILOVER, body });
  const { body } = await send(target).catch(async (error: unknown) => {
    // During an upgrade, a node may not know `query` yet, and the page must go anyway.
    if (query === undefined || !(error instanceof ApiError) || error.code !== 'BAD_REQUEST') throw error;
    const response = await send(prefix);
    warn(`this node cannot purge that URL alone, so all paths that begin with ${prefix.pathPrefix} were purged`);
    return response;
  });
  const { host, pathPrefix, isExact, isServed, isCached, confirmed, unconfirmed, warnings } = body;
  const url = isExact ? `only ${host}${pathPrefix}${query ? `?${query}` : ''}` : host + pathPrefix.replace(/^\/$/, '');
  showDone(format, isCached ? `purged ${url}${nodesText(confirmed)}` : 'nothing to purge', body);
  await remarkIfAppName(client, host);
  if (isServed === false) throw new CliError(EXIT.failure, `no route serves ${host}; check the name`);
  for (const warning of warnings) warn(warning);
  reportUnconfirmed(unconfirmed);
}
