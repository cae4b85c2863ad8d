/**
 * Redacts secrets from a command so that it can be printed or pasted into a ticket. This is stricter than the API,
 * because without the state there is no way to know whether a session key is a credential.
 */
import { type Command, redactCommand } from '../state-machine/index.ts';
import { REDACTED } from '../state/secrecy.ts';

type Fields = Readonly<Record<string, unknown>>;

/** Fields that hold private keys or session keys. */
const SECRET_FIELDS: ReadonlySet<string> = new Set(['keyPem', 'session']);
/** Fields that map header names to values, some of which may be credentials. */
const HEADER_MAPS: ReadonlySet<string> = new Set(['set', 'header']);
const CREDENTIAL = /auth|cookie|secret|token|passw|credential|key|signature/i;
/** Matches plain and sealed private keys in any field. */
const PRIVATE_KEY = /PRIVATE KEY/;

/** The log also has rejected commands, in which a secret can be anywhere. So all fields are searched as well. */
export function withoutSecrets(command: Command): Fields {
  return redact(redactCommand(command), false) as Fields;
}

function redact(value: unknown, isHeaderMap: boolean): unknown {
  if (typeof value === 'string') return PRIVATE_KEY.test(value) ? REDACTED : value;
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map((item) => redact(item, false));
  return Object.fromEntries(
    Object.entries(value).map(([name, field]: [string, unknown]) => {
      const isSecret = SECRET_FIELDS.has(name) || (isHeaderMap && CREDENTIAL.test(name));
      const redacted = isSecret && field !== '' && field !== null ? REDACTED : redact(field, HEADER_MAPS.has(name));
      return [PRIVATE_KEY.test(name) ? REDACTED : name, redacted];
    }),
  );
}
