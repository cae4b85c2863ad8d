/** Builds the request that replaces the configuration with a cluster file, previews it and sends it. */
import { type DryRunResponse, isSame } from '@flotilla/shared';
import type { ApplyOptions } from '../../apps/index.ts';
import { type ApiClient, joinQueries, type Query } from '../../client/index.ts';
import {
  type BaseQuery,
  type Comparison,
  type ConfigFiles,
  type ConfigSource,
  keepsApps,
  loadClusterEdits,
  loadConfigSource,
  type Merge,
} from '../../document/index.ts';
import { remark, warn } from '../../output/index.ts';

/** What `apply` and `diff` send to the cluster. */
export interface Proposal extends Comparison {
  readonly source: ConfigSource;
  /** Set if the cluster gets another document than the file. */
  readonly merge: Merge | undefined;
  /** The parameters that a write shares with its dry run. */
  readonly query: Query;
}

/** With `keepsEdits`, the proposal includes the edits that the file would undo. */
export async function prepare(
  client: ApiClient,
  files: ConfigFiles,
  { expandEnv, exact, force, overwrite }: ApplyOptions,
  keepsEdits: boolean,
): Promise<Proposal> {
  const { ConfigSource } = await loadConfigSource();
  const source = new ConfigSource(files, { expandEnv });
  const kept = [...(exact === true ? [] : ['certificates', 'states']), ...((await keepsApps(client)) ? ['apps'] : [])];
  const queryFor = (baseQuery: BaseQuery): Query => ({ ...baseQuery, force, keep: kept.join(',') || undefined });
  const changesOf = async (document: object, baseQuery: BaseQuery) =>
    (await client.dryRun('PUT /v1/config', { query: queryFor(baseQuery), yaml: JSON.stringify(document) })).diff
      .changes;
  const { compareWithCluster } = await loadClusterEdits();
  const comparison = await compareWithCluster(client, source, overwrite === true ? null : changesOf);
  const { own, document, edits, baseQuery } = comparison;
  const merged = keepsEdits && edits !== undefined ? edits.merged : document;
  return { ...comparison, source, merge: merged === own ? undefined : { merged, own }, query: queryFor(baseQuery) };
}

/** Asks the cluster what the proposal would change, without applying it. */
export function dryRun(
  client: ApiClient,
  { source, own, merge, query }: Proposal,
  { changeApps }: ApplyOptions,
): Promise<DryRunResponse> {
  const request = { query: joinQueries(query, { changeApps }), yaml: JSON.stringify(merge?.merged ?? own) };
  return source.withLocations(client.dryRun('PUT /v1/config', request), merge);
}

interface Writing {
  readonly query: Query;
  readonly previewed: DryRunResponse;
  readonly commit: string | undefined;
}

/**
 * Replaces the configuration, and stores the file as its next base. If-Match ensures that exactly the previewed changes
 * are applied, or none. A change that others made between the comparison and the preview also fails it.
 */
export async function write(client: ApiClient, proposal: Proposal, { query, previewed, commit }: Writing) {
  const { file, own, merge, revision = previewed.revision } = proposal;
  const response = await client.call('POST /v1/config/inputs', {
    query: joinQueries(proposal.query, query),
    ifMatch: String(revision),
    body: { file: { ...file, commit }, document: own, merged: merge?.merged },
  });
  // The preview has shown the warnings about the document.
  for (const { path, message } of response.body.warnings ?? []) if (path === 'file') warn(message);
  return response;
}

/**
 * Whether the cluster already has a file that changes nothing as its base. If no revision has followed the base, the two can
 * differ only in the items that stay without being listed, such as a secret.
 */
export async function isStored(client: ApiClient, proposal: Proposal, previewed: DryRunResponse): Promise<boolean> {
  const { own, merge, baseQuery } = proposal;
  if (baseQuery.input === undefined || baseQuery.base !== previewed.revision) return false;
  if (merge !== undefined || keptValues(previewed).length > 0) return false;
  const { config } = await client.get('GET /v1/config/inputs', { query: { id: baseQuery.input } });
  return isSame(namesIn(own), namesIn(config));
}

function namesIn(document: unknown): string[][] {
  const lists = document as Partial<Record<string, readonly { readonly name: string }[]>>;
  return ['listeners', 'pools', 'certificates', 'secrets'].map((list) => (lists[list] ?? []).map(({ name }) => name));
}

/** Apps always stay, so they are no difference between the file and the cluster. */
export const keptValues = ({ kept = [] }: DryRunResponse): string[] => kept.filter((path) => !path.startsWith('apps.'));

/** Prints the kept values and the warnings of a dry run. Returns the rendered diff, or '' if nothing changes. */
export async function preview({ source, merge, outdatedApps = [] }: Proposal, body: DryRunResponse): Promise<string> {
  const { warnings, diff } = body;
  const kept = keptValues(body);
  if (kept.length > 0)
    remark(`Keeping the current values (add --exact to replace them):\n${kept.map((path) => `  ${path}`).join('\n')}`);
  for (const name of outdatedApps)
    remark(
      `App ${name} serves its site differently than this file says. apply ignores that part of the file; remove it.`,
    );
  source.warn(warnings, merge);
  const { renderDiff } = await import('../../output/diff.ts');
  return renderDiff(diff);
}
