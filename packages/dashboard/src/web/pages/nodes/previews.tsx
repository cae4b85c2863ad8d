/** The contents of the confirmation dialogs. They update if the cluster changes while a dialog is open. */
import { countVotes, majorityOf, spareObstacle } from '@flotilla/shared/spare';
import { usePoll } from '../../api/poll.ts';
import { abbreviated, compareNames, count } from '../../ui/format.ts';
import { Notice } from '../../ui/page.tsx';
import { factsOf } from './node-text.ts';
import { type ActionName, drainRisk, obstacle } from './rules.ts';
import { useClusterView } from './view.ts';

const DEADLINE_DEFAULT_S = 30;
const DEADLINE_MAX_S = 86_400;
const REASON_MAX_CHARS = 200;

/** Warns if the action has become impossible since the dialog was opened. */
export function ObstacleNotice({ action, id }: { action: ActionName; id: string }) {
  const view = useClusterView();
  const member = view.members.find((other) => other.id === id);
  const reason = member === undefined ? `${id} is no longer a member.` : obstacle(action, member, view);
  return reason === null ? null : <Notice tone="bad">{reason}</Notice>;
}

export function DrainPreview({ id }: { id: string }) {
  const view = useClusterView();
  const { data, error } = usePoll('GET /v1/members/:id/status', { params: { id } });
  const open = error === null ? data?.proxyThreads.reduce((sum, { connections }) => sum + connections, 0) : undefined;
  const others = view.members.filter((other) => other.id !== id && other.alive && other.ready).map((other) => other.id);
  const risk = view.status.quorum ? drainRisk(id, view) : null;
  return (
    <>
      {view.status.quorum && others.length > 0 && (
        <p>New clients will be sent to other nodes. {abbreviated(others.sort(compareNames))} will take over.</p>
      )}
      <p>
        {open === undefined || open === 0 ? 'Open connections' : count(open, 'open connection')} may finish until the
        deadline. Any that remain are then closed.
      </p>
      <div class="nodes-fields">
        <label>
          Deadline in seconds
          <input name="seconds" type="number" min={0} max={DEADLINE_MAX_S} defaultValue={DEADLINE_DEFAULT_S} required />
        </label>
        <label>
          Reason
          <input name="reason" maxLength={REASON_MAX_CHARS} placeholder="optional, shown to other operators" />
        </label>
      </div>
      {risk !== null && (
        // The key clears the checkbox if the risk changes, because the consent was given for the previous one.
        <Notice key={risk} tone="warn">
          {risk}
          <label class="nodes-consent">
            <input name="force" type="checkbox" required /> Drain it anyway
          </label>
        </Notice>
      )}
    </>
  );
}

export function OwnNodeNote({ id }: { id: string }) {
  const { status } = useClusterView();
  return status.node.id === id ? <p>{id} serves this page. Continue in the dashboard of another node.</p> : null;
}

/** The API stops any drained node, even if other nodes have failed since the drain. */
export function StopWarning({ id }: { id: string }) {
  const view = useClusterView();
  if (spareObstacle('stop', id, factsOf(view)) === null) return null;
  return <Notice tone="warn">Without {id}, the cluster has no quorum and refuses changes.</Notice>;
}

export function RemovalPreview({ id }: { id: string }) {
  const view = useClusterView();
  const { totalCount: total, leftCount: alive } = countVotes('remove', [id], factsOf(view));
  const { store } = view.status;
  const remain = `${count(total, store === null ? 'voting node' : 'node')} ${total === 1 ? 'remains' : 'remain'}`;
  return (
    <>
      <p>
        {remain}, {alive} of them alive.{' '}
        {store === null ? `Changes need a quorum of ${majorityOf(total)}.` : `The log stays in ${store.name}.`}
      </p>
      <p>This cannot be undone. {id} can only rejoin with an empty data directory.</p>
      <OwnNodeNote id={id} />
    </>
  );
}
