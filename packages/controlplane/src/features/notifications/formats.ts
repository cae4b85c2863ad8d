/** Turns a message into the body and header fields of a request for each kind of receiver. */
import { compareProblems, groupProblems, type Problem, worstSeverity } from '@flotilla/shared';
import type { WebhookConfig } from '@flotilla/shared/schema';
import type { EndedProblem, Message } from './state/tables.ts';
import { plainLine } from './text.ts';

/** Discord, which accepts Slack's format, rejects more than 2,000 characters. The other receivers allow more. */
const TEXT_MAX_BYTES = 2_000;
/** The list of problems must leave room for the title and the footer of a message. */
const ITEMS_MAX_BYTES = TEXT_MAX_BYTES - 500;
/** Even in base64, this stays below ntfy's limit of 1 KB. */
const TITLE_MAX_CHARS = 120;
const RELATED = 'Related: ';
const ZERO_WIDTH_SPACE = '\u200b';

/** ntfy's priorities range from 1 to 5, and these tags are shown as emojis. */
const NTFY_STYLES = {
  critical: { 'x-priority': '5', 'x-tags': 'rotating_light' },
  warning: { 'x-priority': '3', 'x-tags': 'warning' },
  other: { 'x-priority': '3', 'x-tags': 'white_check_mark' },
};

export interface Notification extends Message {
  readonly cluster: string;
  /** The node that sends a test, or undefined for a real message. */
  readonly testFrom?: string;
}

export interface Payload {
  /** The default is POST. */
  readonly method?: 'GET';
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

type Escape = (text: string) => string;

const JSON_TYPE = { 'content-type': 'application/json' };

const FORMATS: Readonly<Record<WebhookConfig['format'], (notification: Notification) => Payload>> = {
  json(notification) {
    const { id, cluster, timeMs, testFrom, problems, ended, omittedCount, omittedEndedCount, droppedCount } =
      notification;
    const head = { id, cluster, time: new Date(timeMs).toISOString(), title: titleOf(notification) };
    const counts = { omittedCount, omittedEndedCount, droppedCount };
    const body = JSON.stringify({ ...head, isTest: testFrom !== undefined, problems, ended, ...counts });
    return { headers: JSON_TYPE, body };
  },
  slack(notification) {
    const text = clipped(`${escapeSlack(titleOf(notification))}\n\n${textOf(notification, escapeSlack)}`);
    const plain = { mrkdwn: false, parse: 'none', link_names: false, unfurl_links: false, unfurl_media: false };
    return { headers: JSON_TYPE, body: JSON.stringify({ text, ...plain }) };
  },
  ntfy(notification) {
    const severity = worstSeverity(notification.problems);
    const headers = {
      'content-type': 'text/plain; charset=utf-8',
      'x-title': encodeHeader(breakLinks(titleOf(notification))),
      // The apps replace a notification with a later one that has the same sequence ID, which hides a duplicate.
      'x-sequence-id': notification.id,
      ...NTFY_STYLES[severity === 'critical' || severity === 'warning' ? severity : 'other'],
    };
    return { headers, body: textOf(notification, breakLinks) };
  },
  heartbeat: () => ({ method: 'GET', headers: {}, body: '' }),
};

/** What clients suffer comes first, and so gives the message its title. */
export function formatPayload(format: WebhookConfig['format'], notification: Notification): Payload {
  const { problems, ended } = notification;
  return FORMATS[format]({
    ...notification,
    problems: problems.toSorted(compareProblems),
    ended: ended.toSorted(compareProblems),
  });
}

function titleOf(notification: Notification): string {
  const { cluster, problems, ended, omittedCount, omittedEndedCount, testFrom } = notification;
  const first = problems[0] ?? ended[0];
  if (first === undefined)
    return plainLine(`[${cluster}] ${testFrom === undefined ? 'No problems' : 'Test'}`, TITLE_MAX_CHARS);
  const moreCount = groupProblems(problems).length + groupProblems(ended).length + omittedCount + omittedEndedCount - 1;
  const more = moreCount > 0 ? ` (+${moreCount} more)` : '';
  const label = problems.length > 0 ? first.severity.toUpperCase() : 'ENDED';
  return plainLine(`[${cluster}] ${label}: ${first.code} ${first.subject}`, TITLE_MAX_CHARS - more.length) + more;
}

/** Lists as many problems as fit. Escaping comes first, because it can make a string five times as long. */
function textOf(notification: Notification, escape: Escape): string {
  const { id, problems, ended, omittedCount, omittedEndedCount, droppedCount, testFrom } = notification;
  const parts: string[] = [];
  if (testFrom !== undefined) parts.push(`This is a test from node ${testFrom}.`);
  if (droppedCount > 0) parts.push(`Earlier messages that could not be delivered: ${droppedCount}.`);
  const items = [...itemsOf(problems, problemText), ...itemsOf(ended, endedText)].map(escape);
  let bytes = 0;
  const shown = items.filter((item) => (bytes += Buffer.byteLength(item) + 2) <= ITEMS_MAX_BYTES);
  const moreCount = items.length - shown.length + omittedCount + omittedEndedCount;
  const more = moreCount > 0 ? [`Not shown: ${moreCount}. See: flotilla problems`] : [];
  return [...parts, ...shown, ...more, `Message ${id}`].join('\n\n').replaceAll(`\n\n${RELATED}`, `\n${RELATED}`);
}

/** A group reads as one problem. Its other members are items of their own, so that a large group can be cut short. */
function itemsOf<T extends Problem>(problems: readonly T[], format: (problem: T) => string): string[] {
  return groupProblems(problems).flatMap(([worst, ...related]) => [
    format(worst),
    ...related.map(({ summary }) => RELATED + summary),
  ]);
}

/** A title that needs much escaping can exceed its room. */
const clipped = (text: string): string => text.slice(0, TEXT_MAX_BYTES).toWellFormed();

/** A message can arrive hours late, so the time at which it is received says nothing. */
const timeText = (iso: string): string => iso.replace(/\.\d+Z$/, 'Z');

function problemText({ severity, summary, effect, since, next }: Problem): string {
  return `${severity.toUpperCase()}: ${summary} ${effect}\nSince: ${timeText(since)}\nNext: ${next}`;
}

function endedText({ summary, since, endedAt }: EndedProblem): string {
  const seconds = Math.max(0, Math.round((Date.parse(endedAt) - Date.parse(since)) / 1_000));
  const duration = seconds < 120 ? `${seconds} s` : `${Math.round(seconds / 60)} min`;
  return `ENDED after ${duration}, at ${timeText(endedAt)}: ${summary}`;
}

/** Apps turn URLs in plain text into links, and Mattermost, which accepts Slack's format, also renders Markdown. */
function breakLinks(text: string): string {
  return text.replaceAll('://', `:${ZERO_WIDTH_SPACE}//`).replaceAll('](', `]${ZERO_WIDTH_SPACE}(`);
}

/** Slack reads mentions and links between angle brackets. Mattermost also reads a plain `@channel`. */
function escapeSlack(text: string): string {
  const escaped = text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');
  return breakLinks(escaped).replace(/(?<![a-z0-9])@/gi, `@${ZERO_WIDTH_SPACE}`);
}

/** ntfy decodes RFC 2047, so a header value that looks like an encoded word must be encoded too. */
function encodeHeader(text: string): string {
  const isPlain = /^[ -~]*$/.test(text) && !text.includes('=?');
  return isPlain ? text : `=?UTF-8?B?${Buffer.from(text).toString('base64')}?=`;
}
