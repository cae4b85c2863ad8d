/**
 * A command as anybody may read it, on a terminal or in a ticket: what opens something is left out. Stricter than the API, because there
 * is no state here that could tell whether the key of a session is a login.
 */
import { type Command, PIN_WORDS } from '../state-machine/index.ts';

/** Stands in the place of a secret. */
export const LEFT_OUT = '(secret)';

type Fields = Readonly<Record<string, unknown>>;

/** Private keys, the key that signs cookies, the key of a session. */
const SECRET_FIELDS: ReadonlySet<string> = new Set(['keyPem', 'affinityKey', 'session']);
/** Maps of header fields and their values: some of those are credentials. */
const HEADER_MAPS: ReadonlySet<string> = new Set(['set', 'header']);
const CREDENTIAL = /auth|cookie|secret|token|passw|credential|key|signature/i;
/** Wherever it got to, sealed or not. */
const PRIVATE_KEY = /PRIVATE KEY/;

export function withoutSecrets(command: Command): Fields {
  // Their words are keys of sessions, and short ones are legible.
  if (command.type === 'pins.put') return { v: command.v, type: command.type, count: command.items.length / PIN_WORDS };
  return shown(command, false) as Fields;
}

function shown(value: unknown, isHeaderMap: boolean): unknown {
  if (typeof value === 'string') return PRIVATE_KEY.test(value) ? LEFT_OUT : value;
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map((item) => shown(item, false));
  return Object.fromEntries(
    Object.entries(value).map(([name, field]: [string, unknown]) => {
      const isSecret = SECRET_FIELDS.has(name) || (isHeaderMap && CREDENTIAL.test(name));
      const told = isSecret && field !== '' && field !== null ? LEFT_OUT : shown(field, HEADER_MAPS.has(name));
      return [PRIVATE_KEY.test(name) ? LEFT_OUT : name, told];
    }),
  );
}
