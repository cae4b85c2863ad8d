/** The metric that gives the kind of failure of each backend that is down. */
import { type Family, sample } from '../../metrics/exposition.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';

export function failureFamily(state: ReadonlyState | undefined): Family {
  const name = 'flotilla_backend_failure';
  const lines: string[] = [];
  for (const [key, { failure, outage }] of state?.verdicts.entries() ?? []) {
    // During an outage of its machine, the last check of a backend is out of date.
    const kind = outage === undefined ? failure : 'dead';
    const row = kind === undefined ? undefined : state?.backends.get(key);
    if (kind !== undefined && row !== undefined)
      lines.push(sample(name, { pool: row.pool, backend: row.config.id, kind }, 1));
  }
  return { name, type: 'gauge', help: '1 for a backend that is down, by the kind of its failure.', lines };
}
