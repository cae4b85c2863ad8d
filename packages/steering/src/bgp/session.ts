/**
 * The state machine of a connected BGP session, as a pure function of received bytes and time (RFC 4271 section 8). The
 * speaker only makes outgoing connections, so connection collisions cannot occur.
 */
import { CEASE, bgpError, type BgpError, describeError, HOLD_EXPIRED, STATE } from './errors.ts';
import { OPENING_MAX_MS } from './limits.ts';
import { type Message, message, notification, readMessages } from './messages.ts';
import { type Family, validateOpen, type Open, openBody } from './open.ts';

export interface SessionConfig {
  readonly own: Omit<Open, 'fourByteAsn'>;
  /** AS number that the neighbor must have. */
  readonly asn: number;
}

export interface SessionState {
  readonly phase: 'opening' | 'confirming' | 'established';
  readonly config: SessionConfig;
  /** The neighbor's OPEN message, once received. */
  readonly open: Open | null;
  readonly rest: Buffer;
  /** When the hold timer expires. */
  readonly holdExpiresAtMs: number;
  readonly keepaliveAtMs: number;
}

export interface Step {
  readonly state: SessionState;
  readonly send: readonly Buffer[];
  /** The reason why the session ends once `send` is written, or '' if it continues. */
  readonly end: string;
  /** The families for which the neighbor requested a route refresh. */
  readonly refresh: readonly Family[];
}

const KEEPALIVE = message('keepalive');
/** KEEPALIVE messages sent per hold time. */
const KEEPALIVES_COUNT = 3;

export function beginSession(config: SessionConfig, nowMs: number): Step {
  const state: SessionState = {
    phase: 'opening',
    config,
    open: null,
    rest: Buffer.alloc(0),
    holdExpiresAtMs: nowMs + OPENING_MAX_MS,
    keepaliveAtMs: Number.POSITIVE_INFINITY,
  };
  return { state, send: [message('open', openBody(config.own))], end: '', refresh: [] };
}

/** Processes received bytes. Malformed input ends the session instead of throwing. */
export function receive(before: SessionState, bytes: Buffer, nowMs: number): Step {
  const read = readMessages(before.rest.length === 0 ? bytes : Buffer.concat([before.rest, bytes]));
  let state: SessionState = { ...before, rest: read.rest };
  const send: Buffer[] = [];
  const refresh: Family[] = [];
  for (const incoming of read.messages) {
    const next = handleMessage(state, incoming, nowMs);
    if ('end' in next) return { state, refresh: [], send: [...send, ...next.send], end: next.end };
    if (next.phase === 'confirming' && state.phase === 'opening') send.push(KEEPALIVE);
    if (incoming.type === 'refresh' && incoming.family !== null && !refresh.includes(incoming.family))
      refresh.push(incoming.family);
    state = next;
  }
  if (read.error !== null) return { state, refresh: [], ...reject(read.error, send) };
  return { state, send, end: '', refresh };
}

/** Runs the hold and keepalive timers. Call it at `nextMs`; extra calls are harmless. */
export function tick(state: SessionState, nowMs: number): Step {
  if (nowMs >= state.holdExpiresAtMs) return { state, refresh: [], ...reject(bgpError(HOLD_EXPIRED)) };
  if (nowMs < state.keepaliveAtMs) return { state, send: [], end: '', refresh: [] };
  const keepaliveAtMs = nowMs + holdMs(state) / KEEPALIVES_COUNT;
  return { state: { ...state, keepaliveAtMs }, send: [KEEPALIVE], end: '', refresh: [] };
}

export function nextMs({ holdExpiresAtMs, keepaliveAtMs }: SessionState): number {
  return Math.min(holdExpiresAtMs, keepaliveAtMs);
}

/** Builds a Cease NOTIFICATION, which makes the neighbor drop this node's routes at once. */
export function ceaseMessage(subcode: number): Buffer {
  return notification(bgpError(CEASE, subcode));
}

type End = Pick<Step, 'send' | 'end'>;

function reject(error: BgpError, before: readonly Buffer[] = []): End {
  return { send: [...before, notification(error)], end: `this node ended the session: ${describeError(error)}` };
}

function handleMessage(state: SessionState, incoming: Message, nowMs: number): SessionState | End {
  if (incoming.type === 'notification')
    return { send: [], end: `the neighbor ended the session: ${describeError(incoming.error)}` };
  const refreshed = { ...state, holdExpiresAtMs: holdExpiresAt(state, nowMs) };
  switch (state.phase) {
    case 'opening': {
      if (incoming.type !== 'open') return reject(bgpError(STATE, 1));
      const error = validateOpen(incoming.open, state.config);
      if (error !== null) return reject(error);
      const opened: SessionState = { ...state, phase: 'confirming', open: incoming.open };
      const keepaliveAtMs = holdMs(opened) === 0 ? Infinity : nowMs + holdMs(opened) / KEEPALIVES_COUNT;
      return { ...opened, keepaliveAtMs };
    }
    case 'confirming':
      return incoming.type === 'keepalive' ? { ...refreshed, phase: 'established' } : reject(bgpError(STATE, 2));
    case 'established':
      return incoming.type === 'open' ? reject(bgpError(STATE, 3)) : refreshed;
  }
}

/** The negotiated hold time, which is the shorter of the two offers. 0 disables the hold timer. */
function holdMs({ open, config }: SessionState): number {
  return Math.min(open?.holdSeconds ?? 0, config.own.holdSeconds) * 1_000;
}

function holdExpiresAt(state: SessionState, nowMs: number): number {
  if (state.open === null) return state.holdExpiresAtMs;
  return holdMs(state) === 0 ? Infinity : nowMs + holdMs(state);
}
