/**
 * Sends messages. `send` is for messages that do not depend on the disk. `sendDurable` is for votes and
 * acknowledgements, which are sent only after this step's write and all earlier writes are durable.
 */
import type { Lane } from './effects.ts';
import type { Message } from './messages.ts';
import type { RaftState } from './state.ts';
import type { ReplicaId } from './types.ts';

function laneOf(message: Message): Lane {
  // Empty appends also use the bulk lane. If they overtook other appends, the follower would see a gap.
  return message.type === 'append' || message.type === 'forward' ? 'bulk' : 'control';
}

export function send(s: RaftState, to: ReplicaId, message: Message): void {
  s.effects.push({ type: 'send', to, message, lane: laneOf(message) });
}

export function sendDurable(s: RaftState, to: ReplicaId, message: Message): void {
  s.draft.release.push({ type: 'send', to, message, lane: laneOf(message) });
}
