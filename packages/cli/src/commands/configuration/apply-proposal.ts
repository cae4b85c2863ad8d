/** Builds the request that replaces the configuration with a whole-cluster file, previews it and sends it. */
import type { DryRunResponse } from '@flotilla/shared';
import type { ApplyOptions } from '../../apps/index.ts';
import { type ApiClient, joinQueries } from '../../client/index.ts';
import {
  type Comparison,
  type ConfigFiles,
  type ConfigSource,
  type FileBase,
  keepsApps,
  loadConcurrentChanges,
  loadConfigSource,
  type Merge,
  NO_ORIGIN,
  readFileBase,
} from '../../document/index.ts';
import type { GuardOptions } from '../../guards/index.ts';
import { remark, warn } from '../../output/index.ts';

/** What `apply` and `diff` send to the cluster. */
export interface Proposal extends Comparison {
  readonly source: ConfigSource;
  /** Null if the file has no revision comment, or restores a backup. */
  readonly fileBase: FileBase | null;
  readonly merge: Merge | undefined;
  readonly own: object;
  readonly yaml: string;
  readonly hasApps: boolean;
}

export async function prepare(client: ApiClient, files: ConfigFiles, options: ApplyOptions): Promise<Proposal> {
  const { ConfigSource } = await loadConfigSource();
  const source = new ConfigSource(files, { expandEnv: options.expandEnv });
  const own = await source.canonical();
  const { compareWithCluster } = await loadConcurrentChanges();
  const fileBase = await readFileBase(client, source, options.commit);
  const option = options.overwrite === true ? 'overwrite' : options.merge === true ? 'merge' : null;
  const request = {
    source,
    document: own,
    option,
    asks: options.yes !== true,
    isExact: options.exact === true,
  } as const;
  const comparison = await compareWithCluster(client, request, fileBase);
  const merged = comparison.document;
  return {
    ...comparison,
    source,
    // A backup is not recorded and keeps its comment, so that it can be restored again.
    fileBase: comparison.decision.action === 'restore' ? null : fileBase,
    merge: merged && { merged, own },
    own,
    yaml: JSON.stringify(merged ?? own),
    hasApps: await keepsApps(client),
  };
}

/** Returns the query parameters that make the server keep apps, renewed certificates, rotated secrets and backend states. */
export function keepQuery({ decision, others, base, hasApps }: Proposal, isExact = false): string {
  if (isExact) return hasApps ? 'keep=apps' : '';
  // A merged document has the current values, except where the file changes them. Secrets are the exception,
  // because only the server can compare their values.
  const isMerged = decision.action === 'merge' || (decision.action === 'replace' && decision.isMerged);
  const values = others?.hasSecretValues === false ? [] : isMerged ? ['certificates'] : ['certificates', 'states'];
  const keep = [...values, ...(hasApps ? ['apps'] : [])];
  return keep.length === 0 ? '' : `keep=${keep.join(',')}${base === undefined ? '' : `&base=${base}`}`;
}

/**
 * Returns how the cluster is to store the file, or null if it is not stored. A file without a revision is stored only if it
 * adopts a value that an operator has set. Otherwise, its revert would look like a file from before that change.
 */
export const identityOf = ({ fileBase }: Proposal, { adopted = [] }: DryRunResponse): FileBase['identity'] | null =>
  fileBase?.identity ?? (adopted.length > 0 ? { saved: NO_ORIGIN } : null);

/**
 * Replaces the configuration, and stores the file as its next base. If-Match ensures that exactly the previewed changes
 * are applied, or none. A change that others made between the comparison and the preview also fails it.
 */
export async function write(client: ApiClient, proposal: Proposal, query: string, previewed: DryRunResponse) {
  const { own, merge, yaml, revision, input } = proposal;
  const options = { query: joinQueries(query, { input }), ifMatch: String(revision ?? previewed.revision) };
  const file = identityOf(proposal, previewed);
  if (file === null) return client.call('PUT /v1/config', { ...options, yaml });
  const body = { file, document: own, merged: merge?.merged };
  const response = await client.call('POST /v1/config/inputs', { ...options, body });
  // The preview has shown the warnings about the document.
  for (const { path, message } of response.body.warnings ?? []) if (path === 'file') warn(message);
  return response;
}

export interface DryRunResult {
  readonly body: DryRunResponse;
  /** The query parameters with which to apply the previewed changes. */
  readonly query: string;
}

/** Asks the cluster what the document would change, without applying it. */
export async function dryRun(
  client: ApiClient,
  proposal: Proposal,
  query: string,
  { changeApps }: GuardOptions = {},
): Promise<DryRunResult> {
  const { source, merge, yaml } = proposal;
  const previewing = client.dryRun('PUT /v1/config', {
    query: joinQueries(query, { input: proposal.input, changeApps }),
    yaml,
  });
  return { body: await source.withLocations(previewing, merge), query };
}

/** Apps always stay, so they are no difference between the file and the cluster. */
export const keptValues = ({ kept = [] }: DryRunResponse): string[] => kept.filter((path) => !path.startsWith('apps.'));

/** Prints the kept values and the warnings of a dry run. Returns the rendered diff, or '' if nothing changes. */
export async function preview({ source, merge }: Proposal, body: DryRunResponse): Promise<string> {
  const { warnings, diff } = body;
  const kept = keptValues(body);
  if (kept.length > 0)
    remark(`Keeping the current values (add --exact to replace them):\n${kept.map((path) => `  ${path}`).join('\n')}`);
  source.warn(warnings, merge);
  const { renderDiff } = await import('../../output/diff.ts');
  return renderDiff(diff);
}
