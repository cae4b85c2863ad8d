/** The metric that gives the kind of failure of each backend that is down. */
import { type Family, family, type Sample } from '../../metrics/exposition.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';

export function failureFamily(state: ReadonlyState | undefined): Family {
  const samples: Sample[] = [];
  for (const [key, { failure, outage }] of state?.verdicts.entries() ?? []) {
    // During an outage of its machine, the last check of a backend is out of date.
    const kind = outage === undefined ? failure : 'dead';
    const row = kind === undefined ? undefined : state?.backends.get(key);
    if (kind !== undefined && row !== undefined) samples.push([{ pool: row.pool, backend: row.config.id, kind }, 1]);
  }
  return family(
    'gauge',
    'flotilla_backend_failure',
    '1 for a backend that is down, by the kind of its failure.',
    samples,
  );
}
