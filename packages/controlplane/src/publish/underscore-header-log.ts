/** Logs the name of each request header that is dropped for its underscores, once for all proxy threads. */
import { SeenHeaderNames } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';

const MESSAGE =
  'dropped a request header because its name has an underscore or other punctuation; if a backend needs it, ' +
  "pass it on with a headers filter, or set the listener's dropUnderscoreHeaders to false";

export function underscoreHeaderLog(log: Logger): (listener: string, header: string) => void {
  const seen = new SeenHeaderNames();
  return (listener, header) => {
    if (seen.add(header) !== null) log.warn({ listener, header }, MESSAGE);
  };
}
