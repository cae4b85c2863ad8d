/** Keeps a live list still while the user is reading it. */
import type { RefObject } from 'preact';
import { useEffect, useReducer, useRef } from 'preact/hooks';

const CHECK_INTERVAL_MS = 250;

/** True if the user points at the element, has the keyboard focus or selected text in it, or has scrolled down. */
function isInUse(element: HTMLElement | null): boolean {
  if (element === null) return false;
  const selection = getSelection();
  const hasSelection = selection !== null && !selection.isCollapsed && selection.containsNode(element, true);
  const isScrolled = (element.closest('main')?.scrollTop ?? 0) > 0;
  return hasSelection || isScrolled || element.matches(':hover, :has(:focus-visible)');
}

interface HoldOptions {
  /** Identifies the query. The first response to a new one is always shown. */
  readonly query: string;
  readonly isPaused: boolean;
  readonly element: RefObject<HTMLElement | null>;
}

/** Returns the response to show, the query that it belongs to, and a function that shows the latest response. */
export function useHeld<T>(latest: T | undefined, { query, isPaused, element }: HoldOptions) {
  const held = useRef({ query, data: latest });
  const [, render] = useReducer<number, void>((renders) => renders + 1, 0);
  const isNewQuery = held.current.query !== query || held.current.data === undefined;
  if (latest !== undefined && (isNewQuery || !(isPaused || isInUse(element.current))))
    held.current = { query, data: latest };

  const isWaiting = !isPaused && latest !== undefined && held.current.data !== latest;
  useEffect(() => {
    if (!isWaiting) return undefined;
    const timer = setInterval(() => isInUse(element.current) || render(), CHECK_INTERVAL_MS);
    return () => clearInterval(timer);
  }, [isWaiting]);

  function release(): void {
    held.current = { query, data: latest };
    render();
  }
  return { ...held.current, release };
}
