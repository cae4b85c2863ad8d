/** The actions on a node: who may use them, what is confirmed first, and how they are undone. */
import type { MemberStatus } from '@flotilla/shared/api';
import { signal } from '@preact/signals';
import { request } from '../../api/client.ts';
import type { Role } from '../../cluster/state.ts';
import { setParameters } from '../../shell/location.ts';
import { type Confirmation, confirm } from '../../ui/dialog.tsx';
import { type Change, perform } from '../../ui/notifications.tsx';
import type { ClusterView } from './node-text.ts';
import { DrainPreview, ObstacleNotice, OwnNodeNote, RemovalPreview, StopWarning } from './previews.tsx';
import { type ActionName, drainRisk, obstacle } from './rules.ts';

interface Action {
  readonly label: string;
  readonly help: string;
  /** The role that the API route requires. */
  readonly role: Role;
  readonly confirmation?: (id: string) => Omit<Confirmation, 'action'>;
  readonly change: (member: MemberStatus, view: ClusterView, form: FormData) => Change<unknown>;
}

const endDrain = (id: string) => () => request('DELETE /v1/members/:id/drain', { params: { id } });
/** A drain with another reason belongs to another user or to a rolling restart, which may be about to stop the node. */
const undoDrain = (id: string, ownReason: string) => async () => {
  const { reason } = await request('GET /v1/members/:id/drain', { params: { id } });
  if (reason !== ownReason) throw new Error(`Nothing was undone, because ${id} is now drained for another reason`);
  return endDrain(id)();
};
const transferTo = (to: string) => () => request('POST /v1/leader/transfer', { body: { to } });
const startDrain =
  (id: string, body: { deadlineMs: number; reason: string }, force = false) =>
  () =>
    request('PUT /v1/members/:id/drain', { params: { id }, query: { force }, body });

export const ACTIONS: Readonly<Record<ActionName, Action>> = {
  drain: {
    label: 'Drain',
    help: 'Takes the node out of service after its connections finish.',
    role: 'operator',
    confirmation: (id) => ({ title: `Drain ${id}?`, body: <DrainPreview id={id} /> }),
    change: ({ id }, _, form) => ({
      run: startDrain(
        id,
        { deadlineMs: Number(form.get('seconds')) * 1000, reason: String(form.get('reason')) },
        form.has('force'),
      ),
      done: `${id} is being drained.`,
      undo: undoDrain(id, String(form.get('reason'))),
      undone: `${id} is back in service.`,
    }),
  },
  return: {
    label: 'Return to service',
    help: 'The node receives clients again.',
    role: 'operator',
    change: ({ id, drain }, view) => ({
      run: endDrain(id),
      done: `${id} is back in service.`,
      // A risky drain needs the consent that only its dialog asks for.
      undo:
        drain === null || drainRisk(id, view) !== null
          ? undefined
          : startDrain(id, { deadlineMs: drain.deadlineMs, reason: drain.reason }),
      undone: `${id} is being drained.`,
    }),
  },
  lead: {
    label: 'Make leader',
    help: 'Changes pause briefly. Traffic is not affected.',
    role: 'operator',
    change: ({ id }, { status: { leader } }) => ({
      run: transferTo(id),
      done: `Leadership was transferred to ${id}.`,
      undo: leader === null ? undefined : transferTo(leader.id),
      undone: `Leadership was returned to ${leader?.id}.`,
    }),
  },
  restart: {
    label: 'Restart',
    help: 'Restarts the node in place.',
    role: 'operator',
    confirmation: (id) => ({
      title: `Restart ${id}?`,
      body: <p>The node restarts and reloads its settings file. It stays drained until you return it to service.</p>,
    }),
    change: ({ id }) => ({
      run: () => request('POST /v1/members/:id/restart', { params: { id } }),
      done: `${id} is restarting.`,
    }),
  },
  stop: {
    label: 'Stop',
    help: 'Stops the process.',
    role: 'operator',
    confirmation: (id) => ({
      title: `Stop ${id}?`,
      body: (
        <>
          <p>The process exits. You can only start it again on its machine, not from this page.</p>
          <StopWarning id={id} />
          <OwnNodeNote id={id} />
        </>
      ),
      danger: true,
    }),
    change: ({ id }) => ({
      run: () => request('POST /v1/members/:id/stop', { params: { id } }),
      done: `${id} is stopping.`,
    }),
  },
  remove: {
    label: 'Remove',
    help: 'For machines that are lost or no longer needed.',
    role: 'admin',
    confirmation: (id) => ({ title: `Remove ${id} from the cluster?`, body: <RemovalPreview id={id} />, danger: true }),
    change: ({ id }) => ({
      run: () => request('DELETE /v1/members/:id', { params: { id } }),
      done: `${id} was removed.`,
    }),
  },
};

/** The nodes for which a request is under way. A double click must not send a second one. */
const busy = signal<readonly string[]>([]);

async function run(name: ActionName, member: MemberStatus, view: ClusterView): Promise<void> {
  const { id } = member;
  const { label, confirmation, change } = ACTIONS[name];
  const question = confirmation?.(id);
  const body = [<ObstacleNotice action={name} id={id} />, question?.body];
  const form = question === undefined ? new FormData() : await confirm({ ...question, body, action: label });
  if (form === null) return;
  // The node's dialog would block the notification with the result.
  setParameters({ node: '' });
  busy.value = [...busy.peek(), id];
  await perform(change(member, view, form));
  busy.value = busy.peek().filter((other) => other !== id);
}

interface ActionButtonProps {
  readonly name: ActionName;
  readonly member: MemberStatus;
  readonly view: ClusterView;
  /** Has no frame, for use in a table. */
  readonly plain?: boolean;
}

export function ActionButton({ name, member, view, plain = false }: ActionButtonProps) {
  const { label, confirmation } = ACTIONS[name];
  const reason = busy.value.includes(member.id) ? 'Waiting for the previous action.' : obstacle(name, member, view);
  // A disabled button would lose the keyboard focus. The second click of a double click could hit another action.
  return (
    <button
      type="button"
      class={plain ? 'plain' : undefined}
      aria-disabled={reason !== null}
      title={reason ?? undefined}
      onClick={({ detail }) => reason === null && detail < 2 && void run(name, member, view)}
    >
      {confirmation === undefined ? label : `${label} …`}
    </button>
  );
}
