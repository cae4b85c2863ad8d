/**
 * Commits a large document as a partial one, in which unchanged items are given by name. If that is still too large for
 * one command, new secrets, certificates and pools are committed first in separate commands. Nothing uses them until the last
 * command.
 */
import { LIST_NAMES, type ListName } from '@flotilla/shared';
import type { ClusterHost, Draft } from '../../host/cluster-host.ts';
import { COMMAND_MAX_BYTES } from '../../limits.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import type { ConfigPlan } from './state/plan-result.ts';
import { poolsIn } from './state/planned-state.ts';
import { readSettings, steeringOf } from './state/reads.ts';

/** Size of each part if a document is split across several commands. */
const DOCUMENT_STEP_BYTES = 6 * 1024 * 1024;

type Replace = Extract<Draft, { readonly type: 'config.replace' }>;
type Item = { readonly name: string };
/** A document whose lists hold items, or the names of stored items. */
type Lists = Readonly<Record<string, unknown>>;

const bytesOf = (value: unknown): number => Buffer.byteLength(JSON.stringify(value));

/**
 * Commits the preliminary commands and returns the last one for the caller to propose. `plan` must be the plan of
 * `draft`, which implies that the document is valid.
 */
export async function commitInSteps(host: ClusterHost, draft: Replace, plan: ConfigPlan): Promise<Draft> {
  // A retry with an idempotency key must produce the same command, which only the full document guarantees.
  if (draft.key !== undefined && bytesOf(draft) <= COMMAND_MAX_BYTES) return draft;
  const { key: _key, input, ...envelope } = draft;
  const given = draft.document as Partial<Record<ListName, readonly Item[]>>;
  const changedPools = poolsIn(plan);
  const isChanged = (list: ListName, name: string): boolean =>
    list === 'pools' ? changedPools.has(name) : Object.hasOwn(plan[list], name);
  const committed = new Set<Item>();
  const document = (): Lists => {
    const lists = LIST_NAMES.map((list) => [
      list,
      (given[list] ?? []).map((item) => (isChanged(list, item.name) && !committed.has(item) ? item : item.name)),
    ]);
    return { ...given, ...Object.fromEntries(lists) };
  };
  let { ifMatch } = envelope;
  const command = (lists: Lists): Draft => ({
    ...envelope,
    ...(ifMatch === undefined ? {} : { ifMatch }),
    document: lists,
    isPartial: true,
  });
  let leftBytes = bytesOf(document());
  for (const { list, items, bytes } of batchesOfNew(host.state, given)) {
    if (leftBytes <= DOCUMENT_STEP_BYTES) break;
    const { revision } = await host.propose(command(currentWith(host.state, list, items)));
    if (ifMatch !== undefined) ifMatch = revision;
    for (const item of items) committed.add(item);
    leftBytes -= bytes;
  }
  return { ...command(document()), ...(input && { input }) };
}

/** Certificates come first, because pools refer to them. */
function batchesOfNew(state: ReadonlyState, given: Partial<Record<ListName, readonly Item[]>>) {
  const batches: { readonly list: ListName; readonly items: Item[]; bytes: number }[] = [];
  for (const list of ['secrets', 'certificates', 'pools'] as const) {
    for (const item of (given[list] ?? []).filter(({ name }) => !state[list].has(name))) {
      let batch = batches.at(-1);
      if (batch?.list !== list || batch.bytes >= DOCUMENT_STEP_BYTES)
        batches.push((batch = { list, items: [], bytes: 0 }));
      batch.items.push(item);
      batch.bytes += bytesOf(item);
    }
  }
  return batches;
}

function currentWith(state: ReadonlyState, list: ListName, items: readonly Item[]): Lists {
  const lists = Object.fromEntries(LIST_NAMES.map((name) => [name, state.order.get(name) ?? []]));
  const rest = { settings: readSettings(state), steering: steeringOf(state) };
  return { ...rest, ...lists, [list]: [...(lists[list] ?? []), ...items] };
}
