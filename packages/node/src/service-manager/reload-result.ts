/**
 * Reports the result of a SIGHUP in a file, because sd_notify cannot fail a reload. The unit's `ExecReload` replaces
 * the file with an empty one, sends the signal, and waits for `ok` or an error message.
 */
import { closeSync, openSync, writeSync } from 'node:fs';
import { errorText, escapeControlCharacters } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';

/**
 * Returns the function that writes the result. Call this before reading the settings, so that the result of an earlier
 * reload cannot end up in the file of a later one.
 */
export function openReloadResult(log: Logger): (error: string | null) => void {
  const path = process.env.RELOAD_RESULT_FILE;
  let file: number | undefined;
  const attempt = (action: () => unknown): void => {
    try {
      action();
    } catch (error) {
      log.error({ path }, `cannot report the result of a reload: ${errorText(error)}`);
    }
  };
  if (path) attempt(() => (file = openSync(path, 'w')));
  return (error) => {
    if (file === undefined) return;
    const opened = file;
    attempt(() => writeSync(opened, escapeControlCharacters(error ?? 'ok')));
    attempt(() => closeSync(opened));
  };
}
