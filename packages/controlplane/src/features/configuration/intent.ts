/**
 * Determines which certificates, secrets and backend states the author of a document meant to change. See
 * `state/keep-current.ts`.
 */
import { type AppliedInput, type Config, isObject, type SecretConfig } from '@flotilla/shared';
import { certificateDigest, certificateFacts } from '@flotilla/shared/runtime';
import { KEPT_KEY } from '@flotilla/shared/schema';
import type { Keyring } from '../../secrets/keyring.ts';
import { backendKey, type ReadonlyState } from '../../state-machine/index.ts';
import type { HistoryRow, UndoRow } from '../../state/rows.ts';
import { unpackInput } from './packed-input.ts';
import type { Kept } from './state/commands.ts';
import { readConfigAt } from './state/history.ts';
import { type Intent, keepCurrent } from './state/keep-current.ts';
import { readHistory } from './state/reads.ts';
import type { Input } from './state/tables.ts';

/** An intent that also recognizes a secret which both the document and another user have changed. */
export interface FileIntent extends Intent {
  contestsSecret(given: SecretConfig): boolean;
}

/** Treats exactly the differences from the file's previous input as intended. */
export function intentSince(state: ReadonlyState, input: Input & AppliedInput, keyring: Keyring): FileIntent {
  const content = unpackInput(input);
  const edits = editsOf(content);
  const since = secretsSince(state, input.secrets, keyring);
  return {
    ...edits,
    changesCertificate: ({ name, certPem }) => edits.changesCertificate({ name, certPem: certificateDigest(certPem) }),
    changesSecret: since.changesSecret,
    contestsSecret(given) {
      const isListed = ({ name }: SecretConfig): boolean => name === given.name;
      if (input.secrets.some(isListed) || !content.secrets.some(isListed)) return since.contestsSecret(given);
      // The input had only a placeholder, which stood for the value of that time.
      const then = readConfigAt(state, input.result.revision);
      return then !== undefined && secretsSince(state, then.secrets, keyring).contestsSecret(given);
    },
  };
}

/** `base` is the revision that the document is based on, if known. */
export function intentOf(state: ReadonlyState, base: number | undefined, keyring: Keyring): FileIntent {
  const original = base === undefined ? undefined : readConfigAt(state, base);
  const history = readHistory(state);
  const intent = original === undefined ? inferredIntent(state, history) : editsOf(original);
  const since = original && secretsSince(state, original.secrets, keyring);
  return {
    changesCertificate: (given) =>
      certificatePast(state, history, given.name).undone.includes(given.certPem) || intent.changesCertificate(given),
    changesState: (pool, id, wanted) =>
      statePast(state, history, backendKey(pool, id)).undone.includes(wanted) || intent.changesState(pool, id, wanted),
    changesSecret(given) {
      const wanted = textOf(given, keyring);
      if (wanted === null || wanted === textOf(state.secrets.get(given.name), keyring)) return true;
      const { undone, changes } = secretPast(state, history, given.name, keyring);
      if (undone.includes(wanted)) return true;
      return since?.changesSecret(given) ?? !changes.some(({ before }) => before === wanted);
    },
    contestsSecret: (given) => since?.contestsSecret(given) ?? false,
  };
}

/**
 * Narrows an intent, so that it keeps only what is certainly stale: a value that operators have replaced since a whole
 * document last changed or adopted it. A document with any other value may be an older file, but may also revert that change.
 */
export function withoutDoubt(state: ReadonlyState, intent: Intent, keyring: Keyring): Intent {
  const current = currentValues(state, keyring);
  const isDoubtful = ({ past: { changes }, isAdopted }: CurrentValue, wanted: Value): boolean => {
    const at = changes.findIndex(({ action }) => action === 'config.replace');
    return (at >= 0 && !changes.slice(0, at).some(({ before }) => before === wanted)) || isAdopted();
  };
  return {
    changesCertificate: (given) =>
      intent.changesCertificate(given) ||
      (given.certPem !== state.certificates.get(given.name)?.certPem &&
        isDoubtful(current.certificate(given.name), given.certPem)),
    changesState: (pool, id, wanted) =>
      intent.changesState(pool, id, wanted) || isDoubtful(current.backendState(pool, id), wanted),
    changesSecret: (given) =>
      intent.changesSecret(given) || isDoubtful(current.secret(given.name), textOf(given, keyring)),
  };
}

interface CurrentValue {
  readonly past: Past;
  /** Whether a stored input has had the value. Adopting a value changes nothing, so the history lacks it. */
  readonly isAdopted: () => boolean;
}

function currentValues(state: ReadonlyState, keyring: Keyring) {
  const history = readHistory(state);
  const inputs = Array.from(state.inputs.entries(), ([, input]) => input).filter(({ isUndone }) => !isUndone);
  const valueOf = (past: Past, hasValue: (input: Input) => boolean): CurrentValue => ({
    past,
    isAdopted: () =>
      inputs.some((input) => input.result.revision >= (past.changes[0]?.revision ?? 0) && hasValue(input)),
  });
  const unpacked = new Map<Input, PartialIntent>();
  // Unpacking takes long, so it is limited to the inputs without a revision, which are stored for this purpose.
  const agrees = (differs: (edits: PartialIntent) => boolean) => (input: Input) =>
    input.file.saved.revision === 0 && !differs(unpacked.getOrInsertComputed(input, () => editsOf(unpackInput(input))));
  return {
    secret(name: string): CurrentValue {
      const text = textOf(state.secrets.get(name), keyring);
      const isCurrent = (secret: SecretConfig): boolean => secret.name === name && textOf(secret, keyring) === text;
      return valueOf(secretPast(state, history, name, keyring), ({ secrets }) => secrets.some(isCurrent));
    },
    certificate(name: string): CurrentValue {
      const pem = state.certificates.get(name)?.certPem ?? '';
      const hasValue = agrees((edits) => edits.changesCertificate({ name, certPem: certificateDigest(pem) }));
      return valueOf(certificatePast(state, history, name), hasValue);
    },
    backendState(pool: string, id: string): CurrentValue {
      const value = state.backends.get(backendKey(pool, id))?.config.state ?? 'enabled';
      const hasValue = agrees((edits) => edits.changesState(pool, id, value));
      // A file that says nothing about a backend has not adopted the default.
      return valueOf(
        statePast(state, history, backendKey(pool, id)),
        (input) => value !== 'enabled' && hasValue(input),
      );
    },
  };
}

/** Returns the paths of the values for which a document must be stored as an input, so that their revert is noticed. */
function adoptedValues(state: ReadonlyState, document: unknown, keyring: Keyring): string[] {
  const current = currentValues(state, keyring);
  const adopted: string[] = [];
  const consider = (path: string, { past: { changes }, isAdopted }: CurrentValue): void => {
    if (changes[0] !== undefined && changes[0].action !== 'config.replace' && !isAdopted()) adopted.push(path);
  };
  for (const { name, certPem } of itemsOf(document, 'certificates'))
    if (typeof name === 'string' && certPem && certPem === state.certificates.get(name)?.certPem)
      consider(`certificates.${name}`, current.certificate(name));
  for (const { name, value } of itemsOf(document, 'secrets')) {
    if (typeof name !== 'string' || typeof value !== 'string' || value === KEPT_KEY) continue;
    const text = textOf({ name, value }, keyring);
    if (text !== null && text === textOf(state.secrets.get(name), keyring))
      consider(`secrets.${name}`, current.secret(name));
  }
  for (const pool of itemsOf(document, 'pools'))
    for (const { id, state: wanted = 'enabled' } of itemsOf(pool, 'backends')) {
      const [name, backend] = [String(pool['name']), String(id)];
      if (wanted !== 'enabled' && wanted === state.backends.get(backendKey(name, backend))?.config.state)
        consider(`pools.${name}.backends.${backend}.state`, current.backendState(name, backend));
    }
  return adopted;
}

function itemsOf(owner: unknown, field: string): Readonly<Record<string, unknown>>[] {
  const list = isObject(owner) ? owner[field] : undefined;
  return Array.isArray(list) ? list.filter(isObject) : [];
}

/** Returns the paths of the values about which a dry run with `keep` cannot decide alone. */
export function disputedValues(
  state: ReadonlyState,
  document: unknown,
  { keep, intent }: { readonly keep: readonly Kept[]; readonly intent: FileIntent },
  keyring: Keyring,
): { doubtful: string[]; conflicts: string[]; adopted: string[] } {
  const conflicts: string[] = [];
  const adopted = adoptedValues(state, document, keyring);
  const changesSecret = (given: SecretConfig): boolean => {
    if (intent.contestsSecret(given)) conflicts.push(`secrets.${given.name}`);
    return intent.changesSecret(given);
  };
  const { kept } = keepCurrent(state, document, { keep, intent: { ...intent, changesSecret } });
  if (kept.length === 0) return { doubtful: [], conflicts, adopted };
  const stale = new Set(keepCurrent(state, document, { keep, intent: withoutDoubt(state, intent, keyring) }).kept);
  return { doubtful: kept.filter((path) => !stale.has(path)), conflicts, adopted };
}

/** Ciphertexts cannot be compared, because they differ after a rotation of the encryption key. */
function textOf(secret: SecretConfig | null | undefined, keyring: Keyring): Value {
  if (!secret) return secret;
  const opened = keyring.open(secret.name, secret.value, 'secret');
  return opened.ok ? opened.text : null;
}

function secretsSince(state: ReadonlyState, original: readonly SecretConfig[], keyring: Keyring) {
  const byName = new Map(original.map((secret) => [secret.name, secret]));
  const valuesOf = (given: SecretConfig): Value[] =>
    [given, state.secrets.get(given.name), byName.get(given.name)].map((secret) => textOf(secret, keyring));
  return {
    changesSecret: (given: SecretConfig): boolean => {
      const [wanted, current, previous] = valuesOf(given);
      return wanted === null || wanted === current || wanted !== previous;
    },
    contestsSecret: (given: SecretConfig): boolean => {
      const values = valuesOf(given);
      return !values.includes(null) && new Set(values).size === values.length;
    },
  };
}

/** Null if the item did not exist, and undefined if a revision did not touch it. */
type Value = string | null | undefined;
type History = readonly HistoryRow[];

interface Past {
  /** The changes that no guard has undone, newest first. */
  readonly changes: { readonly revision: number; readonly action: string; readonly before: Value }[];
  /** The values that guards have undone since the newest of them. Nobody has replaced these, so they are not stale. */
  readonly undone: Value[];
}

function pastOf(history: History, current: Value, valueIn: (undo: UndoRow) => Value): Past {
  const past: Past = { changes: [], undone: [] };
  let after = current;
  let restored: Value;
  for (const { revision, action, undo } of history) {
    const before = valueIn(undo);
    if (before === undefined || before === after) continue;
    if (action === 'guard.undo' && restored === undefined) restored = after;
    // One undo can revert several changes, back to the one that replaced the restored value.
    if (restored === undefined) past.changes.push({ revision, action, before });
    else if (before === restored) restored = undefined;
    else if (past.changes.length === 0) past.undone.push(before);
    after = before;
  }
  return past;
}

const certificatePast = (state: ReadonlyState, history: History, name: string): Past =>
  pastOf(history, state.certificates.get(name)?.certPem, ({ certificates }) =>
    certificates?.[name] === null ? null : certificates?.[name]?.certPem,
  );

const secretPast = (state: ReadonlyState, history: History, name: string, keyring: Keyring): Past =>
  pastOf(history, textOf(state.secrets.get(name), keyring), ({ secrets }) => textOf(secrets?.[name], keyring));

const statePast = (state: ReadonlyState, history: History, key: string): Past =>
  pastOf(history, state.backends.get(key)?.config.state, ({ backends }) =>
    backends?.[key] === null ? null : backends?.[key]?.state,
  );

type PartialIntent = Omit<Intent, 'changesSecret'>;

/** Treats every difference from the original document as an intended change. */
function editsOf({ certificates, pools }: Config): PartialIntent {
  const pems = new Map(certificates.map(({ name, certPem }) => [name, certPem]));
  const states = new Map(
    pools.flatMap(({ name, backends }) => backends.map(({ id, state }) => [backendKey(name, id), state] as const)),
  );
  return {
    changesCertificate: ({ name, certPem }) => pems.get(name) !== certPem,
    changesState: (pool, id, state) => (states.get(backendKey(pool, id)) ?? 'enabled') !== state,
  };
}

/**
 * Infers the intent from the history. A certificate that was since renewed, or a state that an operator has since
 * changed, is treated as stale.
 */
function inferredIntent(state: ReadonlyState, history: History): PartialIntent {
  const issuedMs = (pem: string): number => certificateFacts(pem)?.notBeforeMs ?? Number.NaN;
  return {
    changesCertificate({ name, certPem }) {
      const stored = state.certificates.get(name);
      // The same certificate may come with another key, and the validity of a CA says nothing about its successor.
      if (stored === undefined || stored.certPem === certPem || stored.keyPem === '') return true;
      if (issuedMs(certPem) < issuedMs(stored.certPem)) return false;
      return !certificatePast(state, history, name).changes.some(({ before }) => before === certPem);
    },
    changesState(pool, id, wanted) {
      const [change] = statePast(state, history, backendKey(pool, id)).changes;
      if (change?.action === 'config.replace') return true;
      return wanted !== 'enabled' && wanted !== change?.before;
    },
  };
}
