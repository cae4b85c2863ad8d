/** Changes the weight and the state of a backend, with a preview of the effects and an offer to undo it. */
import type { TopologyBackend } from '@flotilla/shared/api';
import { LOCAL, request } from '../../api/client.ts';
import { confirm } from '../../ui/dialog.tsx';
import { count } from '../../ui/format.ts';
import { perform, showError } from '../../ui/notifications.tsx';
import { type BackendRow, impactOfRemoval, type PoolRow } from './rows.ts';

type BackendState = TopologyBackend['state'];

const patch = ({ pool, id }: BackendRow, body: { weight: number } | { state: BackendState }) =>
  request('PATCH /v1/pools/:pool/backends/:name', { params: { pool, name: id }, body });

interface Removal {
  readonly title: string;
  readonly effect: string;
  readonly action: string;
}

/** Asks whether to take a backend out of service. Resolves to true if the user agrees. */
async function confirmRemoval(row: BackendRow, pool: PoolRow, { title, effect, action }: Removal): Promise<boolean> {
  try {
    // The settings of a large pool are megabytes, and `failOpen` matters only if no other backend is available.
    const failOpen =
      impactOfRemoval(pool, row.id, false).isLast &&
      (await request('GET /v1/pools/:name', { params: { name: pool.name }, query: LOCAL })).failOpen;
    const { isLast, text } = impactOfRemoval(pool, row.id, failOpen);
    const { items } = await request('GET /v1/load');
    const open = items.find((item) => item.pool === row.pool && item.backend === row.id)?.open ?? 0;
    const body = (
      <>
        <p>{effect}</p>
        {open > 0 && <p>{count(open, 'open request')} on this node will finish first.</p>}
        <p class={isLast ? 'bad' : ''}>{text}</p>
      </>
    );
    return (await confirm({ title, body, action, danger: isLast })) !== null;
  } catch (error) {
    showError(error);
    return false;
  }
}

/** Resolves to true if the weight was changed. */
export async function setWeight(row: BackendRow, pool: PoolRow, weight: number): Promise<boolean> {
  const { key, weight: previous } = row;
  const removal = {
    title: `Stop sending requests to ${key}?`,
    effect: 'With weight 0, it will receive no new requests.',
    action: 'Set weight 0',
  };
  const isLastRemoved = weight === 0 && impactOfRemoval(pool, row.id, false).isLast;
  if (isLastRemoved && !(await confirmRemoval(row, pool, removal))) return false;
  return perform({
    run: () => patch(row, { weight }),
    done: `${key}: weight ${previous} → ${weight}.`,
    undo: () => patch(row, { weight: previous }),
    undone: `${key} has weight ${previous} again.`,
  });
}

const STATE_TEXTS: Readonly<Record<BackendState, string>> = {
  enabled: 'enabled',
  draining: 'draining',
  maintenance: 'in maintenance',
};

/** Resolves to true if the state was changed. */
export async function setState(row: BackendRow, pool: PoolRow, state: BackendState): Promise<boolean> {
  const { key, state: previous } = row;
  const removals = {
    draining: {
      title: `Drain ${key}?`,
      effect: 'It will only receive requests from existing sticky sessions.',
      action: 'Drain',
    },
    maintenance: {
      title: `Put ${key} into maintenance?`,
      effect: 'It will receive no requests. Its sticky sessions will move to other backends.',
      action: 'Start maintenance',
    },
  };
  if (state !== 'enabled' && !(await confirmRemoval(row, pool, removals[state]))) return false;
  return perform({
    run: () => patch(row, { state }),
    done: `${key} is ${STATE_TEXTS[state]}.`,
    undo: () => patch(row, { state: previous }),
    undone: `${key} is ${STATE_TEXTS[previous]} again.`,
  });
}
