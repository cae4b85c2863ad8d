// @ts-check
/** The Nodes page: the state of each node, and actions such as drain, restart and remove. */
import { confirmDialog, open, perform } from './actions.js';
import { request } from './api.js';
import { button, cell, element, show, table } from './dom.js';
import { unhealthyFirst, nodeStatus } from './summary.js';
import { badge, count, duration, abbreviated } from './format.js';

/** @import { DrainStatus, MemberStatus } from '@flotilla/shared/api' */

/**
 * A follower's view of other nodes lags slightly, so a node counts as up to date if it is fewer entries behind than
 * this.
 */
const BEHIND_SHOWN_COUNT = 100;
const DRAIN_DEADLINE_S = 30;

/** Describes the phase and progress of a drain. @param {DrainStatus} drain */
function drainText({ phase, connections, addresses, since, propagationMs, deadlineMs, reason }) {
  const left = (/** @type {number} */ ms) => duration(Math.min(ms, Math.max(0, since + ms - Date.now())));
  const open = connections === null ? '' : `${count(connections, 'connection')} left`;
  if (phase === 'drained') return `Can be restarted or stopped.${reason === '' ? '' : ` Reason: ${reason}`}`;
  if (phase === 'draining') return `${open || 'Connections are finishing'}; deadline in ${left(deadlineMs)}`;
  const moving = addresses.length === 0 ? '' : `, ${count(addresses.length, 'address', 'addresses')} to move`;
  return `Moving clients to other nodes: ${left(propagationMs)}${moving}${open === '' ? '' : `, ${open}`}`;
}

/** @param {MemberStatus} member @param {number} appliedIndex */
function logText(member, appliedIndex) {
  // The match index of a dead node is stale.
  if (member.matchIndex === null || !member.alive) return 'unknown';
  const behind = appliedIndex - member.matchIndex;
  return behind < BEHIND_SHOWN_COUNT ? 'up to date' : `${behind.toLocaleString('en')} behind`;
}

/** @param {MemberStatus} member @returns {string} */
function whyOf({ drain, reasons, healed, witness }) {
  if (drain?.fence) return `${drain.reason}${drain.fence.differs ? `; differs in ${drain.fence.differs}` : ''}`;
  if (drain !== null) return drainText(drain);
  if (witness) return 'Votes only, carries no traffic';
  if (reasons.length > 0) return reasons.join('; ');
  return healed === null ? '' : `Replaced its state at ${new Date(healed.at).toLocaleString('en-GB')}`;
}

/**
 * Returns the number of open client connections on a node, or null if it does not respond.
 * @param {string} id @returns {Promise<number | null>}
 */
async function connectionsOf(id) {
  try {
    const { proxyThreads } = await request('GET /v1/members/:id/status', { params: { id } });
    return proxyThreads.reduce((sum, item) => sum + item.connections, 0);
  } catch {
    return null;
  }
}

/** @param {string} id */
const undrain = (id) => () => request('DELETE /v1/members/:id/drain', { params: { id } });

/** @param {string} id @param {readonly MemberStatus[]} members */
async function drain(id, members) {
  const others = members.filter((item) => item.id !== id && item.ready && item.alive).map((item) => item.id);
  const open = await connectionsOf(id);
  const stays = others.length === 0 ? 'No other node is ready.' : `${abbreviated(others)} will take over.`;
  const form = await confirmDialog({
    title: `Drain ${id}?`,
    paragraphs: [
      `New clients will be sent to other nodes. ${stays}`,
      `${open === null ? 'Its open connections' : count(open, 'open connection')} may finish until the deadline. Any that remain are then closed.`,
      element(
        'label',
        {},
        'Deadline in seconds ',
        element('input', {
          name: 'seconds',
          type: 'number',
          min: '0',
          max: '86400',
          value: String(DRAIN_DEADLINE_S),
          required: true,
        }),
      ),
      element(
        'label',
        {},
        'Reason ',
        element('input', { name: 'reason', maxlength: '200', placeholder: 'optional, shown to other operators' }),
      ),
    ],
    confirm: 'Drain',
    danger: others.length === 0,
  });
  if (form === null) return;
  const reason = String(form.get('reason') ?? '');
  const body = { deadlineMs: Number(form.get('seconds')) * 1000, ...(reason === '' ? {} : { reason }) };
  await perform({
    run: () => request('PUT /v1/members/:id/drain', { params: { id }, body }),
    done: `${id} is being drained.`,
    undo: undrain(id),
    undone: `${id} is back in service.`,
  });
}

/** @param {string} id */
const returnToService = (id) =>
  perform({
    run: undrain(id),
    done: `${id} is back in service.`,
    undo: () => request('PUT /v1/members/:id/drain', { params: { id }, body: {} }),
    undone: `${id} is being drained.`,
  });

/** @param {string} id @param {string | null} previous */
const transferLeadership = (id, previous) =>
  perform({
    run: () => request('POST /v1/leader/transfer', { body: { to: id } }),
    done: `${id} is now the leader.`,
    undo: previous === null ? undefined : () => request('POST /v1/leader/transfer', { body: { to: previous } }),
    undone: `${previous} is the leader again.`,
  });

/** @param {string} id @param {'restart' | 'stop'} verb */
async function restartOrStop(id, verb) {
  const paragraphs = {
    restart: ['The node restarts and reloads its settings file. It stays drained until you return it to service.'],
    stop: ['The process exits. You can only start it again on its machine, not from this page.'],
  }[verb];
  const word = { restart: 'Restart', stop: 'Stop' }[verb];
  const confirmed = await confirmDialog({
    title: `${word} ${id}?`,
    paragraphs,
    confirm: word,
    danger: verb === 'stop',
  });
  if (confirmed === null) return;
  await perform({
    run: () => request(`POST /v1/members/:id/${verb}`, { params: { id } }),
    done: `${id}: ${verb} accepted.`,
  });
}

/** @param {string} id @param {readonly MemberStatus[]} members */
async function remove(id, members) {
  const left = members.filter((item) => item.id !== id && item.voter);
  const alive = left.filter((item) => item.alive).length;
  const confirmed = await confirmDialog({
    title: `Remove ${id} from the cluster?`,
    paragraphs: [
      `${count(left.length, 'voting node')} ${left.length === 1 ? 'remains' : 'remain'}, ${alive} of them alive. Changes need a quorum of ${Math.floor(left.length / 2) + 1}.`,
      `This cannot be undone. ${id} can only rejoin with an empty data directory.`,
    ],
    confirm: 'Remove',
    danger: true,
  });
  if (confirmed !== null)
    await perform({ run: () => request('DELETE /v1/members/:id', { params: { id } }), done: `${id} was removed.` });
}

/** Opens the dialog with all actions for a node. @param {MemberStatus} member @param {import('./feed.js').Data} data */
function manage(member, { members, status }) {
  const { id } = member;
  const drained = member.drain?.phase === 'drained';
  const all = members.items;
  /** @type {[string, string, boolean, () => void][]} */
  const choices = [
    [
      'Drain …',
      'Takes the node out of service after its connections finish.',
      member.drain === null && member.alive,
      () => drain(id, all),
    ],
    ['Return to service', 'The node receives clients again.', member.drain !== null, () => returnToService(id)],
    [
      'Make leader',
      'Changes pause briefly. Traffic is not affected.',
      member.alive && member.voter && member.role !== 'leader',
      () => transferLeadership(id, status.leader?.id ?? null),
    ],
    [
      'Restart …',
      drained ? 'Restarts the node in place.' : 'Drain it first.',
      drained,
      () => restartOrStop(id, 'restart'),
    ],
    ['Stop …', drained ? 'Stops the process.' : 'Drain it first.', drained, () => restartOrStop(id, 'stop')],
    ['Remove …', 'For machines that are lost or no longer needed.', all.length > 1, () => remove(id, all)],
  ];
  const lines = choices.map(([word, hint, can, run]) =>
    element(
      'li',
      {},
      button(word, () => (dialog.close(), run()), { disabled: !can }),
      element('span', { class: 'hint' }, hint),
    ),
  );
  const content = element(
    'div',
    {},
    element('h2', { id: 'manage' }, `Node ${id}`),
    element('p', { class: 'hint' }, `API ${member.api}, Raft ${member.raft}, version ${member.version}`),
    element('ul', { class: 'choices' }, ...lines),
    element(
      'div',
      { class: 'buttons' },
      button('Close', () => dialog.close()),
    ),
  );
  const dialog = open(content, 'manage');
}

/** @param {import('./app.js').App} app */
export function nodesPage(app) {
  const { table: nodeTable, body } = table('Nodes', ['Node', 'State', 'Role', 'Log', 'Version', 'API', 'Actions']);
  /** @param {MemberStatus} member */
  const row = (member) => {
    const { status } = app.feed.data;
    const [tone, word] = nodeStatus(member);
    const role = member.voter ? member.role : 'learner';
    const why = whyOf(member);
    const log = logText(member, status.appliedIndex);
    const find = () => app.feed.data.members.items.find((item) => item.id === member.id) ?? member;
    const main =
      member.drain !== null && !member.drain.fence
        ? button('Return to service', () => void returnToService(member.id))
        : button('Drain …', () => void drain(member.id, app.feed.data.members.items), {
            disabled: !member.alive || member.drain !== null,
          });
    return {
      key: member.id,
      data: [tone, word, role, member.version, member.api],
      live: { why, log },
      make: () =>
        element(
          'tr',
          { 'data-node': member.id },
          element('td', { class: 'name' }, element('strong', {}, member.id)),
          cell('State', {}, badge(tone, word), element('small', { class: 'why' })),
          cell('Role', {}, role),
          cell('Log', {}, element('span', { class: 'log' })),
          cell('Version', { class: 'num' }, member.version),
          cell('API', { class: 'num' }, member.api),
          cell(
            'Actions',
            { class: 'actions' },
            main,
            ' ',
            button('More …', () => manage(find(), app.feed.data)),
          ),
        ),
    };
  };
  return {
    root: element(
      'section',
      { class: 'column' },
      element('h2', {}, 'Nodes'),
      element(
        'p',
        { class: 'hint' },
        'All nodes carry traffic and accept changes. Drain a node before you restart or stop it.',
      ),
      element('div', { class: 'panel scroll' }, nodeTable),
    ),
    /** @param {import('./feed.js').Data} data */
    update: ({ members }) => show(body, unhealthyFirst(members.items).map(row)),
  };
}
