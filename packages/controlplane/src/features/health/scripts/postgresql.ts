/**
 * The PostgreSQL check. Like pg_isready, it starts a session without a password, and counts a rejected login as
 * healthy. The server logs nothing if a client disconnects when it is asked for a password, or sends Terminate.
 *
 * With `role`, the login must succeed, because only then does the server report whether it is a standby.
 */
import { bufferOf, quote, quoteMessage, utf8 } from '../bytes.ts';
import {
  type Conversation,
  down,
  full,
  MESSAGE_MAX_BYTES,
  otherRole,
  type Outcome,
  type Reading,
  up,
} from '../conversation.ts';
import type { ProbeTarget } from '../target.ts';
import { ScramClient } from './scram.ts';

const PROTOCOL_3_0 = '\x00\x03\x00\x00';
const SSL_REQUEST = '\x04\xd2\x16\x2f';
const AUTHENTICATION_OK = '\0\0\0\0';
const SASL_START = '\0\0\0\x0a';
const SASL_CONTINUE = '\0\0\0\x0b';
const SASL_FINAL = '\0\0\0\x0c';
const TERMINATE = 'X\0\0\0\x04';
/** The SQLSTATEs admin_shutdown, crash_shutdown and cannot_connect_now. */
const UNAVAILABLE = new Set(['57P01', '57P02', '57P03']);
const TOO_MANY_CONNECTIONS = '53300';
/** PgBouncer uses the same SQLSTATE for most of its errors. */
const POOLER_FULL = 'no more connections allowed';
const ACCEPTING = 'accepting connections';

export function* checkPostgresql(peer: Conversation, { health, secret }: ProbeTarget): Reading<Outcome> {
  const { user = 'postgres', database = user, role, passwordSecret } = health;
  const password = passwordSecret === undefined ? null : secret(passwordSecret);
  if (password === undefined) return down(`this node cannot read the secret "${passwordSecret}"`);
  const scram = password === null ? null : new ScramClient(password);
  if (peer.needsTls) {
    peer.send(withLength(SSL_REQUEST));
    peer.expected = 'a response to SSLRequest';
    yield* peer.fill(1);
    if (peer.input !== 'S') return down(`the server does not offer TLS: ${quote(peer.input)}`);
    yield* peer.startTls();
  }
  const parameters = ['user', user, 'database', database, 'application_name', 'flotilla-probe'];
  peer.send(withLength(`${PROTOCOL_3_0}${utf8(parameters.join('\0'))}\0\0`));
  peer.expected = 'a PostgreSQL message';
  let actualRole: string | null = null;
  for (;;) {
    yield* peer.fill(5);
    const length = bufferOf(peer.input.slice(1, 5)).readUInt32BE();
    // This includes the plain text that the server sends if it cannot fork.
    if (length < 4 || length > MESSAGE_MAX_BYTES || !/^[REKNSZv]/.test(peer.input))
      return down(`not a PostgreSQL message: ${quote(peer.input)}`);
    yield* peer.fill(1 + length);
    const message = peer.take(1 + length);
    const [type, body] = [message[0], message.slice(5)];
    if (type === 'E') return evaluateError(body, role);
    if (type === 'Z') return role === undefined ? up(ACCEPTING) : evaluateRole(actualRole, role);
    if (type === 'S' && body.startsWith('in_hot_standby\0'))
      actualRole = body.endsWith('\0off\0') ? 'primary' : 'standby';
    if (type !== 'R') continue;
    if (body === AUTHENTICATION_OK) peer.closingMessage = TERMINATE;
    else {
      const outcome = role === undefined ? up(ACCEPTING) : authenticate(peer, body, scram);
      if (outcome !== null) return outcome;
    }
  }
}

/** Responds to one authentication request. Returns null if the login continues. */
function authenticate(peer: Conversation, request: string, scram: ScramClient | null): Outcome | null {
  if (scram === null) return down('the server requires a password; set health.passwordSecret');
  const [step, data] = [request.slice(0, 4), request.slice(4)];
  if (step === SASL_START) {
    peer.send(`p${withLength(`SCRAM-SHA-256\0${int32(scram.first.length)}${scram.first}`)}`);
    return null;
  }
  if (step === SASL_FINAL) return scram.verifies(data) ? null : down('the SCRAM signature of the server is wrong');
  if (step !== SASL_CONTINUE) return down('unsupported login method; use scram-sha-256 in pg_hba.conf');
  const proof = scram.respond(data);
  if (proof === null) return down('the SCRAM challenge is invalid or has too many iterations');
  peer.send(`p${withLength(proof)}`);
  return null;
}

function evaluateRole(actual: string | null, wanted: string): Outcome {
  if (actual === null) return down('the server reports no role; that needs PostgreSQL 14 or later');
  return actual === wanted ? up(actual) : otherRole(`role is ${actual}, expected ${wanted}`);
}

function int32(value: number): string {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes.toString('latin1');
}

const withLength = (body: string): string => int32(4 + body.length) + body;

function evaluateError(body: string, role: string | undefined): Outcome {
  const fields = new Map(body.split('\0').map((field) => [field[0], field.slice(1)]));
  const code = fields.get('C') ?? '';
  const message = fields.get('M') ?? body;
  if (!/^\w{5}$/.test(code)) return down(`error ${quoteMessage(message)}`);
  if (code === TOO_MANY_CONNECTIONS || message.startsWith(POOLER_FULL))
    return full(`error ${code} ${quote(message, 76)}`, role);
  if (role !== undefined || UNAVAILABLE.has(code)) return down(`error ${code} ${quoteMessage(message)}`);
  return up(`${ACCEPTING}; error ${code} ${quote(message, 76)}`);
}
