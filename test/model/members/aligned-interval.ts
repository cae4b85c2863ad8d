/** Replaces the product's `alignedInterval`, whose one timer would be shared by all simulated threads. */

export function alignedInterval(everyMs: number, run: () => void): () => void {
  const wait = (): NodeJS.Timeout =>
    setTimeout(
      () => {
        timer = wait();
        run();
      },
      everyMs - (performance.now() % everyMs),
    );
  let timer = wait();
  return () => clearTimeout(timer);
}
