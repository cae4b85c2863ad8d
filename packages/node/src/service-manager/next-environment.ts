/** Predicts the environment of the next process. The systemd unit reads it from `node.env` beside the settings. */
import { readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parseEnv } from 'node:util';

type Environment = Readonly<Record<string, string | undefined>>;

/** Call it at startup. The returned function applies the changes of the file since then to `current`. */
export function watchEnvironment(settingsFile: string | undefined, current: Environment): () => Environment {
  if (settingsFile === undefined || current['INVOCATION_ID'] === undefined) return () => current;
  const file = join(dirname(settingsFile), 'node.env');
  const read = (): Environment | null => {
    try {
      return statSync(file, { throwIfNoEntry: false }) === undefined ? {} : parseEnv(readFileSync(file, 'utf8'));
    } catch {
      // systemd reads the file as root, so it may be private.
      return null;
    }
  };
  const atStart = read();
  return () => {
    const now = read();
    if (atStart === null || now === null) return current;
    const changed = Object.keys({ ...atStart, ...now }).filter((name) => atStart[name] !== now[name]);
    return { ...current, ...Object.fromEntries(changed.map((name) => [name, now[name]])) };
  };
}
