/** Turns the terse summaries of events into sentences, and decides which events are good or bad news. */
import type { ClusterEvent } from '@flotilla/shared/api';
import { withBackendNames } from '../../cluster/backend-names.ts';
import { duration } from '../../ui/format.ts';
import type { Tone } from '../../ui/labels.tsx';

type Described = Pick<ClusterEvent, 'kind' | 'target' | 'summary'>;

/**
 * The first match decides. The patterns are anchored, because summaries also contain names and reasons that users
 * chose.
 */
const TONES: readonly (readonly [ClusterEvent['kind'], RegExp, Tone])[] = [
  ['backend', /^(\d+ backends )?up:/, 'good'],
  ['backend', /^(\d+ backends )?(down|ejected):/, 'bad'],
  ['node', /^(does not respond|fenced:)/, 'bad'],
  ['node', /^responds again/, 'good'],
  ['quorum', /^has no quorum/, 'bad'],
  ['quorum', /^has a quorum again/, 'good'],
  ['steering', /^BGP session with \S+ ended:/, 'bad'],
  ['steering', /^BGP session with \S+ established/, 'good'],
];

export const eventTone = ({ kind, summary }: Described): Tone =>
  TONES.find(([other, pattern]) => other === kind && pattern.test(summary))?.[2] ?? 'quiet';

/** Returns the main text of an event, and details that may be empty. */
export function eventParts({ kind, target, summary }: Described): [text: string, details: string] {
  const [, verdict, reason = ''] = /^(\w+): (.*)$/s.exec(summary) ?? [];
  if (kind === 'backend' && verdict !== undefined)
    return verdict === 'up' ? [`${target} is up again`, ''] : [`${target} is ${verdict}`, reason];
  const [, node, addresses = ''] = /^(\S+)#\w+ is there: (.*)$/.exec(summary) ?? [];
  if (node !== undefined) return [`${node} joined`, addresses];
  // The event stays in the list after the leadership has ended, so it is worded in the past tense.
  const [, term] = /^leads since (term \d+)$/.exec(summary) ?? [];
  if (term !== undefined) return [`${target} was elected leader`, term];
  const [, ms, why = ''] = /^drain within (\d+) ms(?:: (.*))?$/s.exec(summary) ?? [];
  if (ms !== undefined) return [`${target} is being drained, with ${duration(Number(ms))} for open connections`, why];
  if (summary === 'drain undone') return [`${target} is back in service`, ''];
  const isNamed = target === '' || target === 'config' || (kind === 'config' && summary.includes(target));
  return [isNamed ? summary : `${target} ${summary}`, ''];
}

export function eventText(event: Described): string {
  const [text, details] = eventParts(event);
  return withBackendNames(details === '' ? text : `${text}: ${details}`);
}

/** Returns the author of an event, or '' if the change was automatic or anonymous. */
export const eventAuthor = ({ author }: Pick<ClusterEvent, 'author'>): string =>
  author.startsWith('node:') || author === 'anonymous' ? '' : author;
