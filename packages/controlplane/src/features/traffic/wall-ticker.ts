/** Ticks at each full period of the wall clock, so that nodes act at the same moments without talking to each other. */

/**
 * `onTick` receives the number of the new period, counted from the Unix epoch. It never receives the same number twice
 * in a row. Returns a function that stops the ticks.
 */
export function wallInterval(periodMs: number, onTick: (period: number) => void): () => void {
  let timer: NodeJS.Timeout;
  const wait = (sinceMs: number): void => {
    const waitMs = periodMs - (sinceMs % periodMs);
    timer = setTimeout(() => {
      const nowMs = Date.now();
      wait(nowMs);
      const period = Math.floor(nowMs / periodMs);
      // Timers use the monotonic clock, and often fire a millisecond early by the wall clock.
      if (period !== Math.floor(sinceMs / periodMs)) onTick(period);
    }, waitMs).unref();
  };
  wait(Date.now());
  return () => clearTimeout(timer);
}
