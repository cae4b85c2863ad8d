/**
 * Decides which certificates, secrets and backend states a document changes: those that differ from its base. See
 * `state/keep-current.ts`.
 */
import { type Config, KIND_OF, type SecretConfig } from '@flotilla/shared';
import { certificateDigest, certificateFacts } from '@flotilla/shared/runtime';
import type { Keyring } from '../../secrets/keyring.ts';
import { backendKey, type ReadonlyState } from '../../state-machine/index.ts';
import { callHooks } from '../../state/feature.ts';
import type { HistoryRow, UndoRow } from '../../state/rows.ts';
import { storedInput, unpackInput } from './packed-input.ts';
import { CLUSTER_OWNER, ownerOfKey } from './state/changed-owners.ts';
import { readConfigAt } from './state/history.ts';
import type { Intent, UploadList } from './state/keep-current.ts';
import { readHistory } from './state/reads.ts';

/** What a document is based on: the ID of an applied file, or else a revision. */
export interface Base {
  readonly input?: number | undefined;
  readonly base?: number | undefined;
}

/** The actions in the history that write a whole document, or take one back. */
const DOCUMENT_ACTIONS = new Set(['config.replace', 'app.change', 'guard.undo']);

/** Null if the item does not exist or cannot be decrypted, and undefined if a revision did not touch it. */
type Value = string | null | undefined;

export function intentOf(state: ReadonlyState, { input, base }: Base, keyring: Keyring): Intent {
  if (input !== undefined) {
    const row = storedInput(state, input);
    return differencesFrom(state, { ...unpackInput(row), secrets: row.secrets }, keyring, certificateDigest);
  }
  const original = base === undefined ? undefined : readConfigAt(state, base);
  return original === undefined ? newValues(state, keyring) : differencesFrom(state, original, keyring, (pem) => pem);
}

/** Ciphertexts cannot be compared, because they differ after a rotation of the encryption key. */
function textOf(secret: SecretConfig | null | undefined, keyring: Keyring): Value {
  if (!secret) return secret;
  const opened = keyring.open(secret.name, secret.value, 'secret');
  return opened.ok ? opened.text : null;
}

/** `asStored` converts a PEM text to the form that `original` has. */
function differencesFrom(
  state: ReadonlyState,
  original: Pick<Config, 'certificates' | 'pools'> & { readonly secrets: readonly SecretConfig[] },
  keyring: Keyring,
  asStored: (pem: string) => string,
): Intent {
  const pems = new Map(original.certificates.map(({ name, certPem }) => [name, certPem]));
  const secrets = new Map(original.secrets.map((secret) => [secret.name, secret]));
  const states = new Map(
    original.pools.flatMap(({ name, backends }) => backends.map(({ id, state }) => [backendKey(name, id), state])),
  );
  const isStoredAlone = storedAloneTest(state);
  return {
    spares: (list, name) => !(list === 'secrets' ? secrets : pems).has(name) && isStoredAlone(list, name),
    changesCertificate: ({ name, certPem }) => pems.get(name) !== asStored(certPem),
    changesState: (pool, id, wanted) => (states.get(backendKey(pool, id)) ?? 'enabled') !== wanted,
    changesSecret(given) {
      const versions = [given, state.secrets.get(given.name), secrets.get(given.name)];
      const [wanted, current, previous] = versions.map((secret) => textOf(secret, keyring));
      return wanted === null || wanted === current || wanted !== previous;
    },
  };
}

/** Returns a test for a secret or certificate of the cluster that no whole document in the history has created. */
function storedAloneTest(state: ReadonlyState): (list: UploadList, name: string) => boolean {
  const creators = new Map<string, string>();
  for (const { action, undo } of readHistory(state))
    for (const list of ['certificates', 'secrets'] as const)
      for (const [name, before] of Object.entries(undo[list] ?? {}))
        if (before === null) creators.getOrInsert(`${KIND_OF[list]}/${name}`, action);
  return (list, name) => {
    const key = `${KIND_OF[list]}/${name}`;
    if (ownerOfKey(state, key) !== CLUSTER_OWNER || callHooks(state, 'isStoredForApp', state, key).includes(true))
      return false;
    return !DOCUMENT_ACTIONS.has(creators.get(key) ?? '');
  };
}

/** A document without a base changes every value, except one that a rotation, a renewal or a drain has replaced. */
function newValues(state: ReadonlyState, keyring: Keyring): Intent {
  const history = readHistory(state);
  const issuedMs = (pem: string): number => certificateFacts(pem)?.notBeforeMs ?? Number.NaN;
  return {
    changesCertificate({ name, certPem }) {
      const stored = state.certificates.get(name);
      // The same certificate may come with another key, and the validity of a CA says nothing about its successor.
      if (stored === undefined || stored.certPem === certPem || stored.keyPem === '') return true;
      if (issuedMs(certPem) < issuedMs(stored.certPem)) return false;
      const pemIn = ({ certificates }: UndoRow): Value => certificates?.[name] && certificates[name].certPem;
      return !pastOf(history, stored.certPem, pemIn).replaced.includes(certPem);
    },
    changesSecret(given) {
      const [wanted, current] = [given, state.secrets.get(given.name)].map((secret) => textOf(secret, keyring));
      if (wanted === null || wanted === current) return true;
      return !pastOf(history, current, ({ secrets }) => textOf(secrets?.[given.name], keyring)).replaced.includes(
        wanted,
      );
    },
    changesState(pool, id, wanted) {
      const key = backendKey(pool, id);
      const stateIn = ({ backends }: UndoRow): Value => backends?.[key] && backends[key].state;
      const { replaced, isFromDocument } = pastOf(history, state.backends.get(key)?.config.state, stateIn);
      // The drain may be older than the history.
      return isFromDocument || (wanted !== 'enabled' && wanted !== replaced[0]);
    },
  };
}

/** Returns the values that single writes have replaced since a whole document last changed the item, newest first. */
function pastOf(history: readonly HistoryRow[], current: Value, valueIn: (undo: UndoRow) => Value) {
  const replaced: Value[] = [];
  for (const { action, undo } of history) {
    const before = valueIn(undo);
    if (before === undefined || before === (replaced.length === 0 ? current : replaced.at(-1))) continue;
    if (DOCUMENT_ACTIONS.has(action)) return { replaced, isFromDocument: replaced.length === 0 };
    replaced.push(before);
  }
  return { replaced, isFromDocument: false };
}
