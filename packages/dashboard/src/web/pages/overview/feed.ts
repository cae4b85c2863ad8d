/** Loads the history of the traffic once, and then only new samples. A hidden tab catches up when it is shown again. */
import { useEffect, useState } from 'preact/hooks';
import { errorText, request } from '../../api/client.ts';
import { type History, historyOf, isOutranked, joined, NAMED_COUNT, namedKeys, OTHERS } from './history.ts';

const POLL_MS = 5000;
/** A node that was too slow for one response is in the next one, so the last samples are requested again. */
const OVERLAP_STEPS = 2;
/** Ranking is expensive for the nodes, so it is checked only after this many polls. */
const RANKING_POLLS = 12;

/** The part of the traffic to show. An empty string selects everything. */
export interface Scope {
  readonly node: string;
  /** `pool/backend` */
  readonly backend: string;
}

export interface Feed {
  readonly history: History | null;
  /** Why the last poll failed. */
  readonly problem: string | null;
}

async function load(scope: Scope, query: { since?: number; show?: string[] } = {}): Promise<History> {
  const [pool, backend] = scope.backend === '' ? [] : scope.backend.split('/');
  const node = scope.node === '' ? undefined : scope.node;
  return historyOf(await request('GET /v1/series', { query: { ...query, node, pool, backend } }));
}

async function update(scope: Scope, history: History, checksRanking: boolean): Promise<History> {
  const since = history.lastMs - OVERLAP_STEPS * history.stepMs;
  if (checksRanking && isOutranked(history, await load(scope, { since }))) return load(scope);
  const show = namedKeys(history.backends);
  const newer = await load(scope, { since, show });
  const hasNewBackend = show.length < NAMED_COUNT && newer.backends.some(({ key }) => key === OTHERS);
  const hasClockJumpedBack = newer.lastMs < history.lastMs;
  return hasNewBackend || hasClockJumpedBack ? load(scope) : joined(history, newer);
}

/** Polls until the returned function is called. */
function startPolling(scope: Scope, onResult: (feed: Feed) => void): () => void {
  let history: History | null = null;
  let timer: ReturnType<typeof setTimeout> | undefined;
  let polls = 0;
  let isBusy = false;
  let isStopped = false;
  const poll = async () => {
    if (isBusy || document.hidden) return;
    clearTimeout(timer);
    isBusy = true;
    let problem: string | null = null;
    try {
      history = await (history === null ? load(scope) : update(scope, history, ++polls % RANKING_POLLS === 0));
    } catch (error) {
      problem = errorText(error);
    }
    isBusy = false;
    if (isStopped) return;
    onResult({ history, problem });
    timer = setTimeout(start, POLL_MS);
  };
  const start = () => void poll();
  document.addEventListener('visibilitychange', start);
  start();
  return () => {
    isStopped = true;
    clearTimeout(timer);
    document.removeEventListener('visibilitychange', start);
  };
}

/** After the scope changes, the previous data stays until the first response, so that the page does not jump. */
export function useFeed({ node, backend }: Scope): Feed {
  const [feed, setFeed] = useState<Feed>({ history: null, problem: null });
  useEffect(() => startPolling({ node, backend }, setFeed), [node, backend]);
  return feed;
}
