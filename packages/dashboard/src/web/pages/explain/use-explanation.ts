/**
 * Keeps the explanation of a request up to date. It is not polled, because the node builds a whole routing table for
 * each one. It is requested again if the topology or the state of a backend changes.
 */
import type { Explanation, Topology, TopologyRoute } from '@flotilla/shared/api';
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { ApiError, LOCAL, request } from '../../api/client.ts';
import { refreshAll } from '../../api/poll.ts';
import { backendKey, backendState } from '../../cluster/health.ts';
import { useCluster } from '../../cluster/state.ts';
import type { ExplainQuery } from './target.ts';

/** A pause in typing. */
const DELAY_MS = 250;
const RETRY_MS = 2000;

export interface Explained {
  readonly query: ExplainQuery;
  readonly explanation: Explanation;
  /** The matching route. The explanation has only its position, which the next change can shift. */
  readonly route: TopologyRoute | undefined;
}

export interface ExplanationState {
  /** While a new query is loading, this is the result of the previous one. */
  readonly explained: Explained | null;
  readonly error: unknown;
  readonly isLoading: boolean;
}

const NOTHING = { key: '', explained: null, error: null };

/** Returns a signature that changes only if the state of a backend does. The health list changes with every check. */
export function useVerdicts(): string {
  const { health } = useCluster();
  return useMemo(() => {
    const unusual = health.filter((item) => backendState(item).word !== 'up');
    const states = unusual.map((item) => `${backendKey(item.pool, item.backend)} ${backendState(item).word}`);
    return `${health.length} ${states.join()}`;
  }, [health]);
}

export function useExplanation(query: ExplainQuery | null, topology: Topology): ExplanationState {
  const verdicts = useVerdicts();
  const key = query === null ? '' : JSON.stringify(query);
  const [result, setResult] = useState<Omit<ExplanationState, 'isLoading'> & { key: string }>(NOTHING);
  // One request runs at a time, so that typing cannot pile up work on a node with many routes.
  const queue = useRef(Promise.resolve());
  useEffect(() => {
    if (query === null) return setResult(NOTHING);
    let isCurrent = true;
    const load = async (): Promise<void> => {
      if (!isCurrent) return;
      try {
        const explanation = await request('GET /v1/explain', { query: { ...LOCAL, ...query } });
        if (!isCurrent) return;
        // The position of the route refers to a newer topology, whose arrival starts this effect again.
        if (explanation.revision > topology.revision) return refreshAll();
        const routes = topology.listeners.find(({ name }) => name === query.listener)?.routes;
        const route = routes?.find(({ position }, at) => (position ?? at) === explanation.route);
        setResult({ key, explained: { query, explanation, route }, error: null });
        if (explanation.revision < topology.revision) timer = setTimeout(enqueue, RETRY_MS);
      } catch (error) {
        if (!isCurrent) return;
        setResult({ key, explained: null, error });
        const isRejected = error instanceof ApiError && error.status >= 400 && error.status < 500;
        if (!isRejected) timer = setTimeout(enqueue, RETRY_MS);
      }
    };
    const enqueue = (): void => {
      queue.current = queue.current.then(load);
    };
    let timer = setTimeout(enqueue, result.key === key ? 0 : DELAY_MS);
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [key, topology, verdicts]);
  return query === null ? { ...NOTHING, isLoading: false } : { ...result, isLoading: result.key !== key };
}
