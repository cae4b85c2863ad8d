/**
 * Predicts whether the API will accept an action on a node, so that the page can explain a refusal in advance. The API
 * checks again, with newer information.
 */
import type { MemberStatus } from '@flotilla/shared/api';
import { spareObstacle } from '@flotilla/shared/spare';
import { count } from '../../ui/format.ts';
import { type ClusterView, factsOf } from './node-text.ts';

export type ActionName = 'drain' | 'return' | 'lead' | 'restart' | 'stop' | 'remove';

type Rule = (member: MemberStatus, view: ClusterView) => string | null;

const quorum: Rule = (_, { status }) => {
  if (status.quorum) return null;
  return `Not possible ${status.store === null ? 'without a quorum' : `while ${status.store.name} cannot be used`}.`;
};

const running: Rule = ({ id, alive }) => (alive ? null : `${id} does not respond.`);

const drained: Rule = ({ drain }) => {
  if (drain === null) return 'Drain it first.';
  return drain.phase === 'drained' ? null : 'Wait until the drain has finished.';
};

const removable: Rule = ({ id }, view) => {
  if (view.members.length < 2) return 'The last node cannot be removed.';
  const found = spareObstacle('remove', id, factsOf(view));
  if (found?.kind !== 'quorum') return null;
  return `Only ${found.leftCount} of the other ${count(found.totalCount, 'voting node')} would be running. Start or remove the others first.`;
};

/** The first rule that objects gives the reason. Restarting and stopping do not write to the log. */
const RULES: Readonly<Record<ActionName, readonly Rule[]>> = {
  drain: [quorum, running, ({ drain }) => (drain === null ? null : 'It is already out of service.')],
  return: [
    quorum,
    ({ drain }) => (drain === null ? 'It is not drained.' : null),
    ({ drain }) => (drain?.fence ? 'It is fenced, because its state differs from that of the other nodes.' : null),
  ],
  lead: [
    quorum,
    running,
    ({ id }, { status }) => (status.leader?.id === id ? 'It is already the leader.' : null),
    ({ voter }) => (voter ? null : 'Only a voting node can lead.'),
  ],
  restart: [running, drained],
  stop: [running, drained],
  remove: [quorum, removable],
};

/** Returns why an action is not possible now, or null if it is. */
export function obstacle(action: ActionName, member: MemberStatus, view: ClusterView): string | null {
  if (view.isStale) return `${view.status.node.id}, which serves this page, does not respond.`;
  return RULES[action].map((rule) => rule(member, view)).find((reason) => reason !== null) ?? null;
}

/** Returns why the API drains a node only if it is forced to, or null if the drain is safe. */
export function drainRisk(id: string, view: ClusterView): string | null {
  const found = spareObstacle('drain', id, factsOf(view));
  if (found === null) return null;
  if (found.kind === 'none-ready') return 'No other node is ready, so new clients will not be served.';
  if (found.kind === 'other-drain') return `${found.id} is still being drained. Nodes should be drained one at a time.`;
  const noun = found.totalCount === view.members.length ? 'node' : 'voting node';
  return `Only ${found.leftCount} of ${count(found.totalCount, noun)} would stay in service. Stopping the drained nodes would end the quorum.`;
}

/** Returns the one of two opposite actions that applies to a node. */
export const serviceAction = ({ drain }: MemberStatus): ActionName => (drain === null ? 'drain' : 'return');
