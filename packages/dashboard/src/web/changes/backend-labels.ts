/** Names the backends in a diff as the other pages do. An added or removed one is not in the topology, but in the diff. */
import type { ConfigChange } from '@flotilla/shared/api';
import { isObject } from '@flotilla/shared/traversal';
import { backendName, nameOf } from '../cluster/backend-names.ts';
import { backendKey } from '../cluster/health.ts';
import type { Field } from './fields.ts';
import type { Line } from './lines.ts';

const BACKEND_PATH = /^pools\.([^.]+)\.backends\.([^.]+)/;

/** Takes and returns `POOL/BACKEND`. */
export type Namer = (key: string) => string;

export function namerOf(changes: readonly ConfigChange[]): Namer {
  const names = new Map<string, string>();
  for (const { path, before, after } of changes) {
    const [list, pool = ''] = path.split('.');
    const item = after ?? before;
    if (list !== 'pools' || !isObject(item)) continue;
    for (const { id, address } of [item, item['backends']].flat().filter(isObject))
      if (typeof id === 'string' && typeof address === 'string')
        names.set(backendKey(pool, id), nameOf({ id, address }));
  }
  return (key) => {
    const [pool = '', id = ''] = key.split('/');
    return backendKey(pool, names.get(key) ?? backendName(pool, id));
  };
}

/** An address has dots, so a path has it in brackets. A list of fields has it anyway, and only loses the generated IDs. */
export function withBackendLabels(line: Line, name: Namer): Line {
  const [list, pool = ''] = line.path.split('.');
  if (list !== 'pools') return line;
  const labelOf = (id: string): string => name(backendKey(pool, id)).slice(pool.length + 1);
  const isGenerated = ({ path, value }: Field): boolean =>
    /^backends\[\d+\]\.id$/.test(path) && typeof value === 'string' && labelOf(value) !== value;
  const path = line.path.replace(BACKEND_PATH, (whole, _pool, id: string) =>
    labelOf(id) === id ? whole : `pools.${pool}.backends[${labelOf(id)}]`,
  );
  return { ...line, path, ...(line.fields && { fields: line.fields.filter((field) => !isGenerated(field)) }) };
}
