/** Formats cluster events as single lines for `flotilla watch`. */
import { oneLine } from './terminal.ts';

type Data = Readonly<Record<string, unknown>>;

/** Returns a sentence for the event. Unknown event types are shown as JSON. */
export function eventText(type: string, data: Data): string {
  return oneLine(SENTENCES[type]?.(data) ?? JSON.stringify(data));
}

const SENTENCES: Readonly<Record<string, (data: Data) => string>> = {
  config: ({ revision, author, summary }) => `revision ${revision} by ${author}: ${summary}`,
  verdict: ({ pool, backend, from, verdict, reason }) => `${pool}/${backend}: ${from} → ${verdict} (${reason})`,
  discovery: ({ pool, added, removed }) => `${pool}: ${changeText(added, removed)} by DNS`,
  member: (data) => `${data.id} ${memberText(data)}`,
  leader: ({ id, term }) => (id === null ? `no leader (term ${term})` : `${id} is the leader (term ${term})`),
  drain: (data) => `${data.id} ${drainText(data)}`,
  steering: ({ name, address, holder }) => `${holder ?? 'no node'} holds ${address} (${name})`,
  bgp: ({ node, neighbor, established, reason }) =>
    `${node}: session with ${neighbor} ${established === true ? 'established' : `ended: ${reason}`}`,
  dns: ({ names, added, removed }) => `${(names as string[]).join(' ')}: ${changeText(added, removed)}`,
  session: ({ pool, key, backend }) =>
    backend === null ? `${pool}: ${key} is no longer pinned` : `${pool}: ${key} is pinned to ${backend}`,
};

function changeText(added: unknown, removed: unknown): string {
  const part = (ids: unknown, verb: string) =>
    (ids as string[]).length === 0 ? [] : [`${(ids as string[]).join(' ')} ${verb}`];
  return [...part(added, 'added'), ...part(removed, 'removed')].join(', ');
}

function memberText({ removed, alive, ready, reasons }: Data): string {
  if (removed === true) return 'was removed from the cluster';
  if (alive !== true) return 'is down';
  if (ready === true) return 'is ready';
  const why = (reasons as readonly string[] | undefined) ?? [];
  return why.length === 0 ? 'is alive, not ready' : `is not ready: ${why.join('; ')}`;
}

function drainText({ phase, connections }: Data): string {
  if (phase === null) return 'is in service again';
  return typeof connections === 'number' ? `${phase}: ${connections} connections left` : String(phase);
}
