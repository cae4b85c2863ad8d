/** Changes the weight and the state of a backend, with a preview of the effects and an offer to undo it. */
import type { TopologyBackend } from '@flotilla/shared/api';
import { LOCAL, request } from '../../api/client.ts';
import { confirm } from '../../ui/dialog.tsx';
import { count } from '../../ui/format.ts';
import { perform, showError } from '../../ui/notifications.tsx';
import { type BackendRow, impactOfRemoval, isAvailable, type PoolRow, poolRows } from './rows.ts';

type BackendState = TopologyBackend['state'];

type Setting = 'weight' | 'state';

/** Reads the pool again, because the table can be outdated, and a dialog can stay open for any length of time. */
async function currentPool(pool: PoolRow): Promise<PoolRow> {
  const [backends, health] = await Promise.all([
    request('GET /v1/pools/:name/backends', { params: { name: pool.name }, query: LOCAL }),
    request('GET /v1/health', { query: { ...LOCAL, pool: pool.name, observers: 'failing' } }),
  ]);
  return poolRows([{ ...pool, backends: backends.items }], health.items)[0] ?? pool;
}

interface Write {
  readonly setting: Setting;
  readonly value: BackendRow[Setting];
  /** For an undo: the value that the backend must still have. */
  readonly expected?: BackendRow[Setting];
  /** The user has been warned that no other backend is available. */
  readonly mayBeLast?: boolean;
}

/** Returns the backend as it was before the write. Throws if the write has effects that the user has not seen. */
async function write(
  row: BackendRow,
  pool: PoolRow,
  { setting, value, expected, mayBeLast = false }: Write,
): Promise<BackendRow> {
  const current = await currentPool(pool);
  const before = current.backends.find(({ id }) => id === row.id) ?? row;
  const body = { [setting]: value };
  if (expected !== undefined && before[setting] !== expected)
    throw new Error(
      `Nothing was undone, because the ${setting} of ${row.fullName} has since been changed to ${before[setting]}`,
    );
  if (!mayBeLast && current.availableCount === 1 && isAvailable(before) && !isAvailable({ ...before, ...body }))
    throw new Error(
      `Nothing was changed, because ${row.fullName} is now the last available backend of its pool. To take it out of service anyway, change it in the table`,
    );
  await request('PATCH /v1/pools/:pool/backends/:name', { params: { pool: row.pool, name: row.id }, body });
  return before;
}

interface Removal {
  readonly title: string;
  readonly effect: string;
  readonly action: string;
}

/** Asks whether to take a backend out of service. Resolves to null if the user declines. */
async function confirmRemoval(
  row: BackendRow,
  shown: PoolRow,
  { title, effect, action }: Removal,
): Promise<Pick<Write, 'mayBeLast'> | null> {
  try {
    const pool = await currentPool(shown);
    // The settings of a large pool are megabytes, and `failOpen` matters only if no other backend is available.
    const failOpen =
      impactOfRemoval(pool, row.id, false).isLast &&
      (await request('GET /v1/pools/:name', { params: { name: pool.name }, query: LOCAL })).failOpen;
    const { isLast, text } = impactOfRemoval(pool, row.id, failOpen);
    const { backends } = await request('GET /v1/traffic');
    const open = backends.find((item) => item.pool === row.pool && item.backend === row.id)?.open ?? 0;
    const body = (
      <>
        <p>{effect}</p>
        {open > 0 && <p>{count(open, 'open request')} will finish first.</p>}
        <p class={isLast ? 'bad' : ''}>{text}</p>
      </>
    );
    return (await confirm({ title, body, action, danger: isLast })) === null ? null : { mayBeLast: isLast };
  } catch (error) {
    showError(error);
    return null;
  }
}

/** Resolves to true if the weight was changed. */
export async function setWeight(row: BackendRow, pool: PoolRow, weight: number): Promise<boolean> {
  const { fullName } = row;
  const removal = {
    title: `Stop sending requests to ${fullName}?`,
    effect: 'With weight 0, it will receive no new requests.',
    action: 'Set weight 0',
  };
  const isLastRemoved = weight === 0 && impactOfRemoval(pool, row.id, false).isLast;
  const consent = isLastRemoved ? await confirmRemoval(row, pool, removal) : {};
  if (consent === null) return false;
  return perform({
    run: () => write(row, pool, { setting: 'weight', value: weight, ...consent }),
    done: (before) => `${fullName}: weight ${before.weight} → ${weight}.`,
    undo: (before) => write(row, pool, { setting: 'weight', value: before.weight, expected: weight }),
    undone: (before) => `${fullName} has weight ${before.weight} again.`,
  });
}

const STATE_TEXTS: Readonly<Record<BackendState, string>> = {
  enabled: 'enabled',
  draining: 'draining',
  maintenance: 'in maintenance',
};

/** Resolves to true if the state was changed. */
export async function setState(row: BackendRow, pool: PoolRow, state: BackendState): Promise<boolean> {
  const { fullName } = row;
  const removals = {
    draining: {
      title: `Drain ${fullName}?`,
      effect: 'It will only receive requests from existing sticky sessions.',
      action: 'Drain',
    },
    maintenance: {
      title: `Put ${fullName} into maintenance?`,
      effect: 'It will receive no requests. Its sticky sessions will move to other backends.',
      action: 'Start maintenance',
    },
  };
  const consent = state === 'enabled' ? {} : await confirmRemoval(row, pool, removals[state]);
  if (consent === null) return false;
  return perform({
    run: () => write(row, pool, { setting: 'state', value: state, ...consent }),
    done: `${fullName} is ${STATE_TEXTS[state]}.`,
    undo: (before) => write(row, pool, { setting: 'state', value: before.state, expected: state }),
    undone: (before) => `${fullName} is ${STATE_TEXTS[before.state]} again.`,
  });
}
