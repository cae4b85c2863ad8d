/** Stores the condition of each provider, so that every node can show it. Providers report only when it changes. */
import { LEVEL_OF } from '@flotilla/shared';
import { closed, id, oneOf, since } from '@flotilla/shared/schema';
import Type from 'typebox';
import { commandSchema, countField, nodeIdField, textField } from '../../../state/command-schema.ts';
import type { Envelope } from '../../../state/commands.ts';
import { type Context, ok, refuse } from '../../../state/context.ts';
import type { StateFeature } from '../../../state/feature.ts';
import { recordAudit } from '../../../state/journal.ts';
import type { CommandResult } from '../../../state/result.ts';
import { Table } from '../../../state/table.ts';
import type { Source } from './commands.ts';

export const PROBLEMS_MAX_COUNT = 100;
const CONDITIONS = ['running', 'failing', 'disabled'] as const;

/** An object that yields no resource, such as a container with an invalid label. */
export interface Problem {
  readonly object: string;
  readonly reason: string;
}

/** States that a node has read its source and committed everything that it found. */
interface Listing {
  /** Equal for nodes that read the same source, such as one Docker engine. Empty if unknown. */
  readonly origin: string;
  /** Nodes repeat the listing in each term. A restart of the whole cluster begins a new one. */
  readonly term: number;
}

export interface Report {
  /** `disabled`: the responsible node lacks the provider's settings. */
  readonly condition: (typeof CONDITIONS)[number];
  /** Empty while the provider is running. */
  readonly error: string;
  readonly problems: readonly Problem[];
  /** A report without a listing keeps the previous one. */
  readonly listing?: Listing;
}

export interface ReportRow extends Source, Report {
  /** Log time at which `condition` last changed. */
  readonly sinceMs: number;
}

interface ProviderReport extends Envelope, Source, Report {
  readonly type: 'provider.report';
}

/** Deletes the report of a provider whose resources an admin has removed. */
interface ProviderForget extends Envelope, Source {
  readonly type: 'provider.forget';
}

interface ReportTables {
  /** By `sourceKey`. */
  readonly providerReports: Table<ReportRow>;
}

declare module '../../../state/commands.ts' {
  interface CommandsByFeature {
    readonly providerReports: ProviderReport | ProviderForget;
  }
}

declare module '../../../state/state.ts' {
  interface Tables extends ReportTables {}
}

export function sourceKey({ provider, node }: Source): string {
  return node === undefined ? provider : `${provider}/${node}`;
}

/** Copies only the fields of a source. An undefined `node` is left out, because it has no encoding. */
export function sourceOf({ provider, node }: { provider: string; node?: string | undefined }): Source {
  return node === undefined ? { provider } : { provider, node };
}

function applyReport(context: Context, command: ProviderReport): CommandResult {
  const { state, timeMs } = context;
  const { node, condition, error, problems } = command;
  if (node !== undefined && !state.members.has(node)) return refuse(context, 'NOT_FOUND', `there is no member ${node}`);
  const before = state.providerReports.get(sourceKey(command));
  const sinceMs = before?.condition === condition ? before.sinceMs : timeMs;
  const row = { ...sourceOf(command), condition, error, problems, sinceMs };
  const listing = command.listing ?? before?.listing;
  state.providerReports.set(sourceKey(command), listing === undefined ? row : { ...row, listing });
  return ok(context, true);
}

function applyForget(context: Context, command: ProviderForget): CommandResult {
  const key = sourceKey(command);
  const isKnown = context.state.providerReports.has(key);
  context.state.providerReports.delete(key);
  if (isKnown) recordAudit(context, `provider ${key}`, 'removed with its resources');
  return ok(context, isKnown);
}

function forgetRemovedMembers({ state }: Context): void {
  for (const [key, { node }] of [...state.providerReports.entries()])
    if (node !== undefined && !state.members.has(node)) state.providerReports.delete(key);
}

const sourceFields = { provider: id('Provider.'), node: Type.Optional(nodeIdField) };

export const providerReportsState: StateFeature<ProviderReport | ProviderForget, ReportTables> = {
  tables: () => ({ providerReports: new Table('providerReports') }),
  secrecy: { providerReports: 'public' },
  commands: {
    'provider.report': {
      level: 5,
      schema: commandSchema({
        ...sourceFields,
        condition: oneOf(CONDITIONS),
        error: textField,
        problems: Type.Array(closed({ object: textField, reason: textField }), { maxItems: PROBLEMS_MAX_COUNT }),
        listing: since(LEVEL_OF.providerListings, Type.Optional(closed({ origin: textField, term: countField }))),
      }),
      apply: applyReport,
    },
    'provider.forget': { level: 5, schema: commandSchema(sourceFields), apply: applyForget },
  },
  onTick: forgetRemovedMembers,
};
