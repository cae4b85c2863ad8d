/** Gives apps the checks for mistakes that a cluster file gets, with the listeners, certificates and secrets that they really use. */
import type { Config, ErrorDetail } from '@flotilla/shared';
import { findMistakes, NEWEST_LEVEL } from '@flotilla/shared/schema';
import type { ReadonlyState } from '../../state-machine/index.ts';
import {
  completeListener,
  EMPTY_DOCUMENT,
  listenerReferences,
  poolReferences,
  readServedItem,
  type Reference,
  routeReferences,
} from '../configuration/state/index.ts';
import type { CertificateChoice } from './certificate-choice.ts';
import { itemsOfDocument, locator } from './locate.ts';
import { namesIn } from './state/rows.ts';
import type { Options, Target } from './target.ts';

/** Marks a mistake in a shared item, which is not that of an app. */
const ELSEWHERE = { path: '', message: '' };

export function mistakesOf(
  targets: readonly Target[],
  { after, choice }: { readonly after: ReadonlyState; readonly choice: CertificateChoice },
  readSecret: Options['readSecret'] = () => null,
): ErrorDetail[] {
  const byListener = Map.groupBy(
    targets.flatMap(({ origins }) => origins),
    ({ listener }) => listener.name,
  );
  const listeners = [...byListener].flatMap(([name, origins]) => {
    const row = after.listeners.get(name);
    if (row === undefined) return [];
    const presented = origins.flatMap(({ host }) => choice.chosen(name, host) ?? row.tls?.certificates[0] ?? []);
    const tls = row.tls && { ...row.tls, certificates: [...new Set(presented)] };
    return { ...row, tls, routes: origins.flatMap(({ routes }) => routes) };
  });
  const read = <L extends Reference['list']>(list: L, references: readonly Omit<Reference, 'path'>[]) =>
    [...new Set(references.flatMap((item) => (item.list === list ? item.name : [])))].flatMap(
      (name) => readServedItem(after, list, name) ?? [],
    );
  const used = [
    ...listeners.flatMap((row) => [...listenerReferences(row), ...row.routes.flatMap(routeReferences)]),
    ...listeners.flatMap(({ tls }) => tls?.certificates ?? []).map((name) => ({ list: 'certificates' as const, name })),
    ...targets.flatMap(({ owns }) => namesIn(owns ?? [], 'pool')).map((name) => ({ list: 'pools' as const, name })),
  ];
  const pools = read('pools', used);
  const config: Config = {
    ...EMPTY_DOCUMENT,
    listeners: listeners.map((row) => completeListener(row, NEWEST_LEVEL)),
    pools,
    certificates: read('certificates', [...used, ...pools.flatMap(poolReferences)]),
    secrets: read('secrets', used),
  };
  const inFile = locator(targets, itemsOfDocument(config), ({ path, message }) => {
    const secret = config.secrets[Number(/^secrets\[(\d+)\]/.exec(path)?.[1])];
    return secret === undefined ? ELSEWHERE : { path: '', message: `secret ${secret.name}: ${message}` };
  });
  return findMistakes(config, { readSecret, includes: () => true })
    .map(inFile)
    .filter((detail) => detail !== ELSEWHERE);
}
