/**
 * The PostgreSQL check. Like pg_isready, it starts a session without a password, and counts a rejected login as
 * healthy. The server logs nothing if a client disconnects when it is asked for a password, or sends Terminate.
 *
 * With `role`, the check logs in and queries the role. The parameter `in_hot_standby` of the login is not reliable:
 * PgBouncer repeats the value of its first connection, even after the server has stopped or changed its role.
 */
import { NO_SERVER, SERVER_FULL } from '../attempt.ts';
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
/** PgBouncer uses this SQLSTATE for most of its errors. */
const POOLER_ERROR = '08P01';
const POOLER_FULL = 'no more connections allowed';
const ACCEPTING = 'accepting connections';
const ROLE_QUERY = 'SELECT pg_catalog.pg_is_in_recovery()';
/** The DataRow messages with one column of one byte. */
const ROLE_OF_ROW: ReadonlyMap<string, string> = new Map([
  ['\0\x01\0\0\0\x01f', 'primary'],
  ['\0\x01\0\0\0\x01t', 'standby'],
]);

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
  for (;;) {
    const message = yield* readMessage(peer);
    if (message === null) return down(`not a PostgreSQL message: ${quote(peer.input)}`);
    const { type, body } = message;
    if (type === 'E') return evaluateError(body, role);
    if (type === 'Z') return role === undefined ? up(ACCEPTING) : yield* checkRole(peer, role);
    if (type !== 'R') continue;
    if (body === AUTHENTICATION_OK) peer.closingMessage = TERMINATE;
    else {
      const outcome = role === undefined ? up(ACCEPTING) : authenticate(peer, body, scram);
      if (outcome !== null) return outcome;
    }
  }
}

/** Returns null if the input is no message, such as the plain text that the server sends if it cannot fork. */
function* readMessage(peer: Conversation): Reading<{ readonly type: string; readonly body: string } | null> {
  yield* peer.fill(5);
  const length = bufferOf(peer.input.slice(1, 5)).readUInt32BE();
  if (length < 4 || length > MESSAGE_MAX_BYTES || !/^[REKNSZvTDC]/.test(peer.input)) return null;
  yield* peer.fill(1 + length);
  const message = peer.take(1 + length);
  return { type: message.charAt(0), body: message.slice(5) };
}

function* checkRole(peer: Conversation, wanted: string): Reading<Outcome> {
  // A pooler delays the query both if its server is gone and if all its connections to that server are in use.
  // No other server could stand in for a primary, so that one counts as full, and keeps its role until another is promoted.
  const waiting = noServer('logged in, but the query for the role got no result');
  peer.attempt.decided = wanted === 'primary' ? { ...waiting, code: SERVER_FULL } : waiting;
  peer.send(`Q${withLength(`${ROLE_QUERY}\0`)}`);
  const outcome = yield* readRole(peer, wanted);
  peer.attempt.decided = null;
  return outcome;
}

/** Reads up to ReadyForQuery, because a pooler discards its connection to the server if a client leaves earlier. */
function* readRole(peer: Conversation, wanted: string): Reading<Outcome> {
  let actual: string | undefined;
  for (;;) {
    const message = yield* readMessage(peer);
    if (message === null) return down(`not a PostgreSQL message: ${quote(peer.input)}`);
    const { type, body } = message;
    if (type === 'E') {
      const outcome = evaluateError(body, wanted);
      return errorFields(body).get('C') === POOLER_ERROR ? noServer(outcome.detail) : outcome;
    }
    if (type === 'D') actual = ROLE_OF_ROW.get(body);
    if (type === 'Z') return evaluateRole(actual, wanted);
  }
}

const noServer = (detail: string): Outcome => ({ ...down(detail), code: NO_SERVER });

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

function evaluateRole(actual: string | undefined, wanted: string): Outcome {
  if (actual === undefined) return down('the query for the role returned an unexpected result');
  return actual === wanted ? up(actual) : otherRole(`role is ${actual}, expected ${wanted}`);
}

function int32(value: number): string {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes.toString('latin1');
}

const withLength = (body: string): string => int32(4 + body.length) + body;

const errorFields = (body: string) => new Map(body.split('\0').map((field) => [field[0], field.slice(1)]));

function evaluateError(body: string, role: string | undefined): Outcome {
  const fields = errorFields(body);
  const code = fields.get('C') ?? '';
  const message = fields.get('M') ?? body;
  if (!/^\w{5}$/.test(code)) return down(`error ${quoteMessage(message)}`);
  if (code === TOO_MANY_CONNECTIONS || message.startsWith(POOLER_FULL))
    return full(`error ${code} ${quote(message, 76)}`, role);
  if (role !== undefined || UNAVAILABLE.has(code)) return down(`error ${code} ${quoteMessage(message)}`);
  return up(`${ACCEPTING}; error ${code} ${quote(message, 76)}`);
}
