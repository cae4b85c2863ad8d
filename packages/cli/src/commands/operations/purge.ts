/** `flotilla purge`: removes stored responses from the cache of all nodes. */
import type { Command } from 'commander';
import { canonicalHost, EXIT } from '@flotilla/shared';
import { remarkIfAppName } from '../../apps/index.ts';
import { CliError } from '../../cli-error.ts';
import { apiCommand, type ApiContext } from '../../command-base/index.ts';
import { FAILOVER } from '../../limits.ts';
import { remark, showDone, warn } from '../../output/index.ts';
import { nodesText, reportUnconfirmed } from './confirmation.ts';

export function purgeCommand(): Command {
  return apiCommand('purge', 'Remove stored responses from the cache of all nodes')
    .argument('<host[/prefix]>', 'a host or *.NAME, optionally with the beginning of a path; or a URL')
    .run(purge)
    .examples('purge example.com', 'purge example.com/blog/', "purge '*.example.com'");
}

/** A purge concerns all schemes, ports and queries. A final `*` is how other caches write a prefix. */
export function parsePurgeTarget(text: string): { host: string; pathPrefix: string; hasQuery: boolean } {
  const [, authority = '', path = '', query] = /^(?:https?:\/\/)?([^/?#]*)([^?#]*)(\?)?/i.exec(text) ?? [];
  const host = canonicalHost(authority) ?? canonicalHost(authority.replace(/:\d+$/, ''));
  if (host === null)
    throw new CliError(EXIT.usage, `${JSON.stringify(text)} does not begin with a host, as in example.com/blog/`);
  return { host, pathPrefix: path.replace(/\*$/, '') || '/', hasQuery: query !== undefined };
}

async function purge({ client, format }: ApiContext, text: string): Promise<void> {
  const { hasQuery, ...target } = parsePurgeTarget(text);
  const { body } = await client.call('POST /v1/cache/purge', { ...FAILOVER, body: target });
  const { host, pathPrefix, isCached, confirmed, unconfirmed, warnings } = body;
  const purged = `purged ${host}${pathPrefix === '/' ? '' : pathPrefix}${nodesText(confirmed)}`;
  showDone(format, isCached ? purged : 'nothing to purge', body);
  await remarkIfAppName(client, host);
  if (hasQuery) remark('the query was ignored: a purge removes its paths with every query');
  for (const warning of warnings) warn(warning);
  reportUnconfirmed(unconfirmed);
}
