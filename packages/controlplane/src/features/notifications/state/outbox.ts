/** The queues of messages. All webhooks share one table, in which each message lists those that still wait for it. */
import { PROBLEM_CODES, problemOrder } from '@flotilla/shared';
import type { WebhookConfig } from '@flotilla/shared/schema';
import type { Context } from '../../../state/context.ts';
import type { ReadonlyState, State } from '../../../state/state.ts';
import type { DeliveryReport } from './commands.ts';
import { LISTED_MAX_COUNT, MESSAGE_KEPT_MS, QUEUE_MAX_COUNT } from './limits.ts';
import type { Message } from './tables.ts';

type Content = Partial<Pick<Message, 'problems' | 'ended' | 'droppedCount'>>;

const NONE: readonly WebhookConfig[] = [];

/**
 * The problems of a message are sorted in the replicated state, so all versions must sort them alike. Feature level 9
 * knows only these codes, and puts any other code first.
 */
const RANKED_CODES = PROBLEM_CODES.slice(0, PROBLEM_CODES.indexOf('upgrade-held') + 1);
const compareStored = problemOrder((code) => RANKED_CODES.indexOf(code));

/** The webhooks and the heartbeats. */
export function configuredReceivers(state: ReadonlyState): readonly WebhookConfig[] {
  return state.settings.get('settings')?.notify ?? NONE;
}

/** The receivers that get messages. */
export function configuredWebhooks(state: ReadonlyState): readonly WebhookConfig[] {
  return configuredReceivers(state).filter(({ format }) => format !== 'heartbeat');
}

/** The messages that wait for a webhook, oldest first. */
export function queueOf(state: ReadonlyState, webhook: string): Message[] {
  return [...state.outbox.entries()].flatMap(([, { message, pending }]) => (pending.includes(webhook) ? message : []));
}

export function createMessage(id: string, timeMs: number, content: Content): Message {
  const { problems = [], ended = [], droppedCount = 0 } = content;
  return {
    id,
    timeMs,
    problems: problems.toSorted(compareStored).slice(0, LISTED_MAX_COUNT),
    ended: ended.toSorted(compareStored).slice(0, LISTED_MAX_COUNT),
    omittedCount: Math.max(0, problems.length - LISTED_MAX_COUNT),
    omittedEndedCount: Math.max(0, ended.length - LISTED_MAX_COUNT),
    droppedCount,
  };
}

export function enqueue({ state, index, timeMs }: Context, pending: readonly string[], content: Content): void {
  if (pending.length === 0) return;
  // The time separates clusters and restored backups, whose indexes repeat. One entry can cause two messages.
  const base = `${Math.floor(timeMs).toString(36)}-${index}`;
  const id = state.outbox.has(base) ? `${base}-2` : base;
  state.outbox.set(id, { message: createMessage(id, timeMs, content), pending });
  for (const webhook of pending)
    for (const oldest of queueOf(state, webhook).slice(0, -QUEUE_MAX_COUNT)) drop(state, webhook, oldest.id);
}

/** Gives new webhooks the problems that already last, and forgets the webhooks that are no longer configured. */
export function reconcileWebhooks(context: Context): void {
  const { state } = context;
  const names = configuredWebhooks(state).map(({ urlSecret }) => urlSecret);
  for (const webhook of state.webhooks.sortedKeys().filter((name) => !names.includes(name))) {
    for (const { id } of queueOf(state, webhook)) dequeue(state, webhook, id);
    state.webhooks.delete(webhook);
  }
  const added = names.filter((name) => !state.webhooks.has(name));
  for (const webhook of added) state.webhooks.set(webhook, { error: null, droppedCount: 0 });
  if (added.length > 0 && state.problems.size > 0) enqueue(context, added, { problems: lastingOf(state) });
}

export function expireMessages({ state, timeMs }: Context): void {
  const oldest = state.outbox.get(state.outbox.oldestKey() ?? '');
  if (oldest === undefined || timeMs - oldest.message.timeMs < MESSAGE_KEPT_MS) return;
  for (const webhook of oldest.pending) drop(state, webhook, oldest.message.id);
}

export function recordDelivery(context: Context, { webhook, id, error, isDropped }: DeliveryReport): void {
  const { state } = context;
  const row = state.webhooks.get(webhook);
  if (row === undefined) return;
  state.webhooks.set(webhook, { ...row, error });
  if (error !== null) {
    if (isDropped) drop(state, webhook, id);
    return;
  }
  dequeue(state, webhook, id);
  if (row.droppedCount === 0 || queueOf(state, webhook).length > 0) return;
  // A dropped message may have been the only news of a problem.
  state.webhooks.set(webhook, { error: null, droppedCount: 0 });
  enqueue(context, [webhook], { problems: lastingOf(state), droppedCount: row.droppedCount });
}

const lastingOf = (state: State) => Array.from(state.problems.entries(), ([, problem]) => problem);

/** Returns the message, or null if the webhook did not wait for it. */
function dequeue({ outbox }: State, webhook: string, id: string): Message | null {
  const row = outbox.get(id);
  if (row?.pending.includes(webhook) !== true) return null;
  const pending = row.pending.filter((name) => name !== webhook);
  if (pending.length === 0) outbox.delete(id);
  else outbox.set(id, { ...row, pending });
  return row.message;
}

function drop(state: State, webhook: string, id: string): void {
  const row = state.webhooks.get(webhook);
  const message = dequeue(state, webhook, id);
  if (row !== undefined && message !== null)
    state.webhooks.set(webhook, { ...row, droppedCount: row.droppedCount + Math.max(1, message.droppedCount) });
}
