/** Formats cluster events as single lines for `flotilla watch`. */
import { oneLine, type WatchChange } from '@flotilla/shared';
import { parseResponse } from '../client/index.ts';

type EventType = WatchChange['type'];
type EventData = { [Change in WatchChange as Change['type']]: Change['data'] };

/** Returns a sentence for an event and its JSON data. Event types of newer versions are shown as JSON. */
export function eventText(type: string, json: string): string {
  return oneLine(isKnown(type) ? sentence(type, parseResponse(json)) : JSON.stringify(parseResponse(json)));
}

const isKnown = (type: string): type is EventType => Object.hasOwn(SENTENCES, type);
const sentence = <T extends EventType>(type: T, data: EventData[T]): string => SENTENCES[type](data);

const SENTENCES: { readonly [T in EventType]: (data: EventData[T]) => string } = {
  config: ({ revision, author, summary }) => `revision ${revision} by ${author}: ${summary}`,
  verdict: ({ pool, backend, from, verdict, reason }) => `${pool}/${backend}: ${from} → ${verdict} (${reason})`,
  discovery: ({ pool, added, removed }) => `${pool}: ${changeText(added, removed)} by DNS`,
  member: (data) => `${data.id} ${memberText(data)}`,
  leader: ({ id, term }) => (id === null ? `no leader (term ${term})` : `${id} is the leader (term ${term})`),
  drain: (data) => `${data.id} ${drainText(data)}`,
  steering: ({ name, address, holder }) => `${holder ?? 'no node'} holds ${address} (${name})`,
  bgp: ({ node, neighbor, established, reason }) =>
    `${node}: session with ${neighbor} ${established ? 'established' : `ended: ${reason}`}`,
  dns: ({ names, added, removed }) => `${names.join(' ')}: ${changeText(added, removed)}`,
  session: ({ pool, key, backend }) =>
    backend === null ? `${pool}: ${key} is no longer pinned` : `${pool}: ${key} is pinned to ${String(backend)}`,
};

function changeText(added: readonly string[], removed: readonly string[]): string {
  const part = (ids: readonly string[], verb: string) => (ids.length === 0 ? [] : [`${ids.join(' ')} ${verb}`]);
  return [...part(added, 'added'), ...part(removed, 'removed')].join(', ');
}

function memberText(member: EventData['member']): string {
  if ('removed' in member) return 'was removed from the cluster';
  const { alive, ready, reasons } = member;
  if (!alive) return 'is down';
  if (ready) return 'is ready';
  return reasons.length === 0 ? 'is alive, not ready' : `is not ready: ${reasons.join('; ')}`;
}

function drainText(drain: EventData['drain']): string {
  if (drain.phase === null) return 'is no longer drained';
  return typeof drain.connections === 'number' ? `${drain.phase}: ${drain.connections} connections left` : drain.phase;
}
