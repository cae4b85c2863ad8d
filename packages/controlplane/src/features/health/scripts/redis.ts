/** The Redis check: AUTH if a password is set, PING, and INFO if a role is required. */
import { quote, quoteMessage, utf8 } from '../bytes.ts';
import { type Conversation, down, full, otherRole, type Outcome, type Reading, up } from '../conversation.ts';
import type { ProbeTarget } from '../target.ts';

/** A full server sends this in place of its first reply. In cluster mode, the text continues differently. */
const FULL = '-ERR max number of clients';

export function* checkRedis(peer: Conversation, { health, secret }: ProbeTarget): Reading<Outcome> {
  const { user, passwordSecret, role } = health;
  if (passwordSecret !== undefined) {
    const password = secret(passwordSecret);
    if (password === undefined) return down(`this node cannot read the secret "${passwordSecret}"`);
    const reply = yield* command(peer, 'AUTH', ...(user === undefined ? [] : [user]), password);
    if (reply.startsWith(FULL)) return full(quoteMessage(reply), role);
    if (reply !== '+OK') return down(`AUTH: ${quoteMessage(withoutPassword(reply, utf8(password)))}`);
  }
  // A server that is loading its data set responds with an error.
  const pong = yield* command(peer, 'PING');
  if (pong.startsWith(FULL)) return full(quoteMessage(pong), role);
  if (pong !== '+PONG') return down(`PING: ${quoteMessage(pong)}`);
  if (role === undefined) return up('PONG');
  // Unlike ROLE, INFO also reports a failover in progress, during which the master does not accept writes.
  const header = yield* command(peer, 'INFO', 'replication');
  if (!/^\$\d+$/.test(header)) return down(`INFO: ${quoteMessage(header)}`);
  yield* peer.fill(Number(header.slice(1)));
  return evaluateRole(peer.input, role);
}

/** Sends a command, and returns the first line of the reply. */
function* command(peer: Conversation, name: string, ...args: string[]): Reading<string> {
  const parts = [name, ...args].map(utf8);
  peer.send(`*${parts.length}\r\n${parts.map((part) => `$${part.length}\r\n${part}\r\n`).join('')}`);
  peer.expected = `a reply to ${name}`;
  peer.isConfidential = name === 'AUTH';
  return yield* peer.line();
}

/** The error for an unknown command repeats its arguments in quotes, and may truncate them. */
function withoutPassword(reply: string, password: string): string {
  const safe = reply.replace(/['`].*/s, '').trimEnd();
  return password === '' ? safe : safe.replaceAll(password, '***');
}

function evaluateRole(info: string, wanted: string): Outcome {
  const field = (name: string): string | undefined => new RegExp(`^${name}:(.*)`, 'm').exec(info)?.[1];
  const reported = field('role') ?? '';
  const role = reported === 'slave' ? 'replica' : reported;
  if (role !== wanted) return otherRole(`role is ${quote(role)}, expected ${wanted}`);
  const link = field('master_link_status') ?? '';
  if (role === 'replica' && link !== 'up') return down(`replica, but the link to its master is ${quote(link)}`);
  const failover = field('master_failover_state') ?? 'no-failover';
  return failover === 'no-failover' ? up(role) : down(`${role}, but its failover state is ${quote(failover)}`);
}
