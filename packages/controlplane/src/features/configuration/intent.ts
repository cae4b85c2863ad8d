/**
 * Determines which certificates, secrets and backend states the author of a document meant to change. See
 * `state/keep-current.ts`.
 */
import type { Config } from '@flotilla/shared';
import { certificateDigest, certificateFacts } from '@flotilla/shared/runtime';
import type { Keyring } from '../../secrets/keyring.ts';
import { backendKey, type ReadonlyState } from '../../state-machine/index.ts';
import type { HistoryRow, UndoRow } from '../../state/rows.ts';
import { unpackInput } from './packed-input.ts';
import { readConfigAt } from './state/history.ts';
import type { Intent } from './state/keep-current.ts';
import { readHistory } from './state/reads.ts';
import type { Input } from './state/tables.ts';

/** Treats exactly the differences from the file's previous input as intended. */
export function intentSince(state: ReadonlyState, input: Input, keyring: Keyring): Intent {
  const edits = editsOf(unpackInput(input));
  const secrets = new Map(input.secrets.map(({ name, value }) => [name, value]));
  return {
    ...edits,
    changesCertificate: ({ name, certPem }) => edits.changesCertificate({ name, certPem: certificateDigest(certPem) }),
    changesSecret({ name, value }) {
      const [wanted, current, previous] = [value, state.secrets.get(name)?.value, secrets.get(name)].map((text) => {
        const opened = text === undefined ? null : keyring.open(name, text, 'secret');
        return opened?.ok ? opened.text : null;
      });
      return wanted === null || wanted === current || wanted !== previous;
    },
  };
}

/** `base` is the revision that the document is based on, if known. */
export function intentOf(state: ReadonlyState, base: number | undefined, keyring: Keyring): Intent {
  const original = base === undefined ? undefined : readConfigAt(state, base);
  const history = readHistory(state);
  const intent = original === undefined ? inferredIntent(state, history) : editsOf(original);
  return {
    changesCertificate: (given) =>
      certificatePast(state, history, given.name).undone.includes(given.certPem) || intent.changesCertificate(given),
    changesState: (pool, id, wanted) =>
      statePast(state, history, backendKey(pool, id)).undone.includes(wanted) || intent.changesState(pool, id, wanted),
    changesSecret({ name, value }) {
      // Ciphertexts cannot be compared, because they differ after a rotation of the encryption key.
      const textOf = (secret: { readonly value: string } | null | undefined): Value => {
        if (!secret) return secret;
        const opened = keyring.open(name, secret.value, 'secret');
        return opened.ok ? opened.text : null;
      };
      const [wanted, current] = [textOf({ value }), textOf(state.secrets.get(name))];
      if (wanted === null || wanted === current) return true;
      const { undone, changes } = pastOf(history, current, ({ secrets }) => textOf(secrets?.[name]));
      if (undone.includes(wanted)) return true;
      if (original === undefined) return !changes.some(({ before }) => before === wanted);
      return textOf(original.secrets.find((secret) => secret.name === name)) !== wanted;
    },
  };
}

/** Null if the item did not exist, and undefined if a revision did not touch it. */
type Value = string | null | undefined;
type History = readonly HistoryRow[];

interface Past {
  /** The changes that no guard has undone, newest first. */
  readonly changes: { readonly action: string; readonly before: Value }[];
  /** The values that guards have undone since the newest of them. Nobody has replaced these, so they are not stale. */
  readonly undone: Value[];
}

function pastOf(history: History, current: Value, valueIn: (undo: UndoRow) => Value): Past {
  const past: Past = { changes: [], undone: [] };
  let after = current;
  let restored: Value;
  for (const { action, undo } of history) {
    const before = valueIn(undo);
    if (before === undefined || before === after) continue;
    if (action === 'guard.undo' && restored === undefined) restored = after;
    // One undo can revert several changes, back to the one that replaced the restored value.
    if (restored === undefined) past.changes.push({ action, before });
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
