/** The parameter `keep`, with which a whole document leaves operational values and apps as they are. */
import { type AffectedApp, type Config, type ErrorDetail, FlotillaError } from '@flotilla/shared';
import Type from 'typebox';
import type { Keyring } from '../../secrets/keyring.ts';
import type { HistoryRow, ReadonlyState } from '../../state-machine/index.ts';
import { type Base, intentOf } from './intent.ts';
import type { Kept } from './state/commands.ts';
import { keepCurrent } from './state/keep-current.ts';

export interface KeptApps {
  /** The document with the resources of the apps that it does not mention. */
  readonly document: unknown;
  /** The hosts whose routes were put into it. */
  readonly hosts: ReadonlySet<string>;
  readonly kept: readonly string[];
  /** The apps for whose hosts the document has no routes, or else the teams whose secret or certificate it lacks. */
  readonly lacking: readonly string[];
  /** See `ConfigReplace.ifApps`. */
  readonly ifApps: string;
  /** Translates a path in `document` to one in the original. */
  readonly locate: (detail: ErrorDetail) => ErrorDetail;
}

export interface ListedVersion extends Omit<HistoryRow, 'undo'> {
  readonly isDiscarded?: boolean;
}

/** See `apps/cluster-file/cluster-file.ts`. */
export interface AppKeeper {
  keepApps(state: ReadonlyState, document: unknown): KeptApps;
  ownedSince(state: ReadonlyState, revision: number): { name: string; keys: string[] }[];
  isUnchangedFor(state: ReadonlyState, document: unknown, revision: number): boolean;
  outdatedCopies(state: ReadonlyState, document: unknown): AffectedApp[];
  historyOfApp(state: ReadonlyState, name: string): ListedVersion[];
  appsInRollback(state: ReadonlyState, config: Config, revision: number): AffectedApp[];
  undoneByRollback(state: ReadonlyState, config: Config, revision: number, author: string): AffectedApp[];
}

declare module '../../node/feature-hooks.ts' {
  interface FeatureHooks {
    readonly loadAppKeeper?: () => Promise<AppKeeper | undefined>;
  }
}

export const KEEP_PARAMETERS = {
  keep: Type.Optional(
    Type.String({
      description:
        'A comma-separated list of current values to keep unless the document explicitly changes them: renewed `certificates` (including rotated secrets), and `states` of backends. With `apps`, the hosts of apps stay if it has no route for them, and `If-Match` ignores their changes. A dry run lists all of them in `kept`.',
    }),
  ),
  base: Type.Optional(
    Type.Integer({
      minimum: 0,
      description:
        'For `keep`: the revision that the document is based on. Only differences from it count as changes, so a secret or certificate that was stored alone since then stays.',
    }),
  ),
};

/** Throws BAD_REQUEST for an unknown word. Returns all but `apps`. */
function keptValuesIn(keep: string): Kept[] {
  const words = keep.split(',').filter((word) => word !== 'apps');
  if (words.every((word) => word === 'certificates' || word === 'states')) return words;
  const details = [
    { path: 'querystring.keep', message: 'must list certificates, states or apps, separated by commas' },
  ];
  throw new FlotillaError('BAD_REQUEST', 'keep has an unknown value; nothing was changed', { details });
}

/** Substitutes the current certificates and states that `keep` names. */
export function keepCurrentValues<T>(
  state: ReadonlyState,
  document: T,
  { keep, keyring, ...base }: Base & { keep: string | undefined; keyring: Keyring },
): { readonly document: T; readonly kept: readonly string[] } {
  if (keep === undefined) return { document, kept: [] };
  return keepCurrent(state, document, { keep: keptValuesIn(keep), intent: intentOf(state, base, keyring) });
}
