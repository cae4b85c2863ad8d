/** Adds this node's wall clock to the responses from which a leader learns the clocks of a majority. */
import type { Message } from '../core/messages.ts';
import type { Clock } from './ports.ts';

export function withClock(message: Message, clock: Clock): Message {
  if (message.type !== 'vote-response' && message.type !== 'heartbeat-response') return message;
  return { ...message, wallMs: Math.max(0, Math.floor(clock.wallMs())) };
}
