/** Describes a change of the configuration as a list of edited values, and reverts such a list. */
import { interleave, isObject, isSame, itemsByKey } from '@flotilla/shared';

export interface Edit {
  /** The names of fields, and the keys of list items. */
  readonly path: readonly string[];
  /** The previous value as JSON. It is absent for an added value, and for certificates and secrets. */
  readonly before?: string;
  /** The row of the history that has the previous certificate or secret, where rotations of the key reach it. */
  readonly revision?: number;
  /** Marks an edit that owns no value. It only says where removed items belong, or what a listener without sites is. */
  readonly isHint?: true;
  /** Set if an accepted change has edited a part of this value, which therefore cannot be reverted. */
  readonly isPinned?: true;
}

/** Ends the path of an edit whose value is the order of a list. No field or item can have this name. */
export const ORDER = '\n';

/** These end the path of a hint whose value is a listener without sites, which the change has created or removed. */
export const [CREATED, REMOVED] = ['\ncreated', '\nremoved'];

export const isKeyItem = (path: readonly string[]): boolean =>
  path.length === 2 && (path[0] === 'certificates' || path[0] === 'secrets') && path[1] !== ORDER;

function childrenOf(value: unknown, name = ''): ReadonlyMap<string, unknown> | null {
  return isObject(value) ? new Map(Object.entries(value)) : itemsByKey(name, value);
}

const isCertificateList = (path: readonly string[]): boolean =>
  path.length === 4 && path[0] === 'listeners' && path[2] === 'tls' && path[3] === 'certificates';

/** These maps are absent while they are empty, but each of their entries is a value of its own. */
const isAssignmentMap = (path: readonly string[]): boolean =>
  path.length === 4 && path[0] === 'listeners' && path[2] === 'tls' && ['assigned', 'reserved'].includes(path[3] ?? '');

/** Returns null if a name is repeated. Such a list is one value. */
function namesOf(value: unknown): ReadonlyMap<string, unknown> | null {
  if (!Array.isArray(value)) return null;
  const names = new Map(value.map((name: string) => [name, name]));
  return names.size === value.length ? names : null;
}

export interface Comparison {
  /** The revision that makes the change. */
  readonly revision: number;
  /** Whether each certificate of a listener is a value of its own. Since feature level 9. */
  readonly splitsCertificates?: boolean;
}

/** Returns the edits that turn one document into another. */
export function findEdits(before: unknown, after: unknown, how: Comparison, path: readonly string[] = []): Edit[] {
  // Documents, their lists, listeners and lists of routes can be large, and share their unchanged parts.
  const isLarge = path.length < 2 || (path[0] === 'listeners' && path.length < 4);
  if (isLarge ? before === after : isSame(before, after)) return [];
  if (isAssignmentMap(path) && !(before && after)) return findEdits(before ?? {}, after ?? {}, how, path);
  if (before === undefined) return [{ path }];
  if (isKeyItem(path)) return [{ path, revision: how.revision }];
  const isNames = how.splitsCertificates === true && isCertificateList(path);
  const read = (value: unknown) => (isNames ? namesOf(value) : childrenOf(value, path.at(-1)));
  const [previous, next] = [read(before), read(after)];
  if (previous === null || next === null)
    return isSame(before, after) ? [] : [{ path, before: JSON.stringify(before) }];
  const keys = [...previous.keys()];
  const edits = [...new Set([...keys, ...next.keys()])].flatMap((key) =>
    findEdits(previous.get(key), next.get(key), how, [...path, key]),
  );
  if (!Array.isArray(before)) return edits;
  const order = { path: [...path, ORDER], before: JSON.stringify(keys) };
  const staying = keys.filter((key) => next.has(key));
  // A certificate returns ahead of its replacement, so that one that was added since does not become the default.
  const hinted = isNames ? JSON.stringify([...new Set([...keys, ...next.keys()])]) : order.before;
  if (staying.length < keys.length) edits.push({ ...order, before: hinted, isHint: true });
  const stayingNow = [...next.keys()].filter((key) => previous.has(key));
  return isSame(staying, stayingNow) ? edits : [...edits, order];
}

/** `edits` are in the order in which they were made. Those of certificates and secrets must have been given `before`. */
export function revertEdits<T>(current: T, edits: readonly Edit[], depth = 0): T {
  // The first edit that replaced the whole value makes all later ones irrelevant.
  const whole = edits.find(({ path }) => path.length === depth);
  const value = whole === undefined ? current : ((whole.before && JSON.parse(whole.before)) as T);
  const inner = whole === undefined ? edits : edits.slice(0, edits.indexOf(whole));
  const isListenerHint = ({ path, isHint }: Edit): boolean =>
    isHint === true && [CREATED, REMOVED].includes(path[depth] as string);
  const hint = inner.find(isListenerHint);
  if (hint === undefined) return revertChildren(value, inner, depth);
  if (value === undefined && inner.every(({ isHint }) => isHint)) return value;
  const others = inner.filter((edit) => !isListenerHint(edit));
  const listener = revertChildren(value ?? (JSON.parse(hint.before as string) as T), others, depth);
  return (hint.path[depth] === CREATED && JSON.stringify(listener) === hint.before ? undefined : listener) as T;
}

function revertChildren<T>(value: T, inner: readonly Edit[], depth: number): T {
  const parent = inner[0]?.path.slice(0, depth);
  if (parent === undefined) return value;
  const isMap = isAssignmentMap(parent);
  const present = isCertificateList(parent) ? namesOf(value) : childrenOf(isMap ? (value ?? {}) : value, parent.at(-1));
  if (present === null) return value;
  const children = new Map(present);
  let order = new Set(present.keys());
  for (const [key, own] of Map.groupBy(inner, ({ path }) => path[depth] as string)) {
    if (key !== ORDER) children.set(key, revertEdits(present.get(key), own, depth + 1));
    for (const { before = '[]', isHint } of key === ORDER ? own.toReversed() : []) {
      const previous = new Set(JSON.parse(before) as string[]);
      order = new Set(isHint ? interleave(order, previous) : restoreOrder(previous, order));
    }
  }
  const keys = [...new Set([...order, ...children.keys()])].filter((key) => children.get(key) !== undefined);
  const entries = keys.map((key) => [key, children.get(key)] as const);
  if (isMap && entries.length === 0) return undefined as T;
  return (Array.isArray(value) ? entries.map(([, item]) => item) : Object.fromEntries(entries)) as T;
}

/** A key that was added since stays ahead of all that follow it now, so that no route gets hidden. */
function restoreOrder(previous: ReadonlySet<string>, present: ReadonlySet<string>): string[] {
  const ranks = new Map([...previous].map((key, at) => [key, at]));
  let lowest = previous.size;
  for (const key of [...present].toReversed()) lowest = Math.min(lowest, ranks.getOrInsert(key, lowest));
  const added = [...present].filter((key) => !previous.has(key));
  return [...added, ...previous].sort((a, b) => (ranks.get(a) as number) - (ranks.get(b) as number));
}

/** Items with the same identity are numbered by position, so adding or removing one renumbers the others. */
const DUPLICATE_SUFFIX = /#\d+$/;
const renumbers = ({ path }: Edit): boolean => DUPLICATE_SUFFIX.test(path.at(-1) ?? '');
const unnumbered = (edit: Edit): Edit => ({ ...edit, path: edit.path.map((key) => key.replace(DUPLICATE_SUFFIX, '')) });

/** Returns a function that tells how much of the value of an earlier edit the `later` ones have written. */
export function overlapWith(later: readonly Edit[]): (edit: Edit) => 'all' | 'part' | 'none' {
  const exact = pathOverlap(later);
  const [renumbered, touched] = [
    pathOverlap(later.filter(renumbers).map(unnumbered)),
    pathOverlap(later.map(unnumbered)),
  ];
  return (edit) => {
    const isAmbiguous = renumbers(edit) ? touched(unnumbered(edit)) !== 'none' : renumbered(unnumbered(edit)) === 'all';
    return isAmbiguous ? 'all' : exact(edit);
  };
}

function pathOverlap(later: readonly Edit[]): ReturnType<typeof overlapWith> {
  const prefixesOf = ({ path }: Edit): string[] => path.map((_, at) => JSON.stringify(path.slice(0, at + 1)));
  const all = later.filter(({ isHint }) => !isHint).map(prefixesOf);
  const [written, containing] = [new Set(all.map((prefixes) => prefixes.at(-1))), new Set(all.flat())];
  return (edit) => {
    if (edit.isHint) return 'none';
    if (prefixesOf(edit).some((prefix) => written.has(prefix))) return 'all';
    return containing.has(JSON.stringify(edit.path)) ? 'part' : 'none';
  };
}

/** Returns a path as the API shows it, in which a route has its position in `document`. */
export function pathText(document: unknown, path: readonly string[]): string {
  let value = document;
  const parts = path.map((key, at) => {
    const children = childrenOf(value, path[at - 1]);
    value = children?.get(key);
    if (key === ORDER) return '';
    if (at !== 3 || path[2] !== 'routes') return `.${key}`;
    return children?.has(key) === true ? `[${[...children.keys()].indexOf(key)}]` : '[removed]';
  });
  return parts.join('').slice(1);
}

/** Returns a function that takes from the edits of a guard what an accepted change has written. */
export function remainingAfter(accepted: readonly Edit[]): (edits: readonly Edit[]) => Edit[] {
  const overlap = overlapWith(accepted);
  // Changing the weight or state of a new backend does not accept the backend.
  const isLoad = ({ path }: Edit): boolean => path[2] === 'backends' && ['weight', 'state'].includes(path[4] ?? '');
  const pinning = overlapWith(accepted.filter((edit) => !isLoad(edit)));
  return (edits) =>
    edits
      .filter((edit) => overlap(edit) !== 'all')
      .map((edit) => (pinning(edit) === 'part' ? { ...edit, isPinned: true } : edit));
}
