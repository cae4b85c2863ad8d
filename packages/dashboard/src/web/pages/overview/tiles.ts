/** The key figures of the overview. They come from the same state as the banner, and never contradict it. */
import type { BackendHealth, MemberStatus, NodeStatus } from '@flotilla/shared/api';
import { isDown, nodeState, orderNodes, type State } from '../../cluster/health.ts';
import { isUnconfigured } from '../../cluster/summary.ts';
import { count, figure } from '../../ui/format.ts';

export interface Facts {
  readonly status: Pick<NodeStatus, 'quorum' | 'leader' | 'term' | 'revision'> & {
    readonly node: Pick<NodeStatus['node'], 'id'>;
  };
  readonly members: readonly MemberStatus[];
  readonly health: readonly Pick<BackendHealth, 'pool' | 'verdict' | 'avoidedHere' | 'usedHere'>[];
}

export interface Tile {
  readonly title: string;
  readonly value: string;
  readonly detail: string;
  readonly link: string;
  /** Set if the value is a problem. */
  readonly tone: 'warn' | 'bad' | null;
}

export interface NodeCard extends State {
  readonly id: string;
  readonly isLeader: boolean;
  readonly detail: string;
}

/** A node remembers its last leader for a moment after it has lost the quorum. */
const leaderOf = ({ quorum, leader }: Facts['status']): string | undefined => (quorum ? leader?.id : undefined);

function shareTone(good: number, all: number): Tile['tone'] {
  if (good === all) return null;
  return good === 0 ? 'bad' : 'warn';
}

function nodesTile(facts: Facts): Tile {
  const { status, members } = facts;
  const link = '#/nodes';
  const detail = `connected to ${status.node.id}`;
  // The member list is replicated, so without a quorum it can list dead nodes as ready.
  if (!status.quorum) return { title: 'Nodes', value: 'no quorum', detail, link, tone: 'bad' };
  const serving = members.filter(({ witness }) => !witness);
  const isNew = isUnconfigured(facts);
  const word = isNew ? 'operational' : 'ready';
  const ready = serving.filter((member) => nodeState(member, true).word === word).length;
  const witnesses = members.length - serving.length;
  return {
    title: `Nodes ${word}`,
    value: `${ready} of ${serving.length}`,
    detail: witnesses === 0 ? detail : `and ${count(witnesses, 'witness')}; ${detail}`,
    link,
    tone: shareTone(ready, serving.length),
  };
}

function backendsTile({ status, health }: Facts): Tile {
  const up = health.filter((item) => !isDown(item)).length;
  const pools = count(new Set(health.map(({ pool }) => pool)).size, 'pool');
  return {
    title: 'Backends up',
    value: `${figure(up)} of ${figure(health.length)}`,
    detail: status.quorum ? `in ${pools}` : `in ${pools}, as seen by ${status.node.id}`,
    link: up < health.length ? '#/backends?show=down' : '#/backends',
    tone: shareTone(up, health.length),
  };
}

function leaderTile({ status }: Facts): Tile {
  const leader = leaderOf(status);
  return leader === undefined
    ? { title: 'Leader', value: 'none', detail: 'changes are refused', link: '#/nodes', tone: 'bad' }
    : { title: 'Leader', value: leader, detail: `term ${status.term}`, link: '#/nodes', tone: null };
}

/** A revision is an index of the log. A fenced node has the log, but may have derived another state from it. */
function agreementText({ status, members }: Facts): string {
  const { length } = members.filter(
    ({ alive, drain, matchIndex }) => alive && !drain?.fence && (matchIndex ?? 0) >= status.revision,
  );
  return length === members.length
    ? 'the same on all nodes'
    : `confirmed on ${length} of ${count(members.length, 'node')}`;
}

function configurationTile(facts: Facts): Tile {
  const { revision, quorum } = facts.status;
  const tile = { title: 'Configuration', link: '#/config', tone: null };
  if (isUnconfigured(facts)) return { ...tile, value: 'empty', detail: 'revision 0' };
  if (revision === 0) return { ...tile, value: 'from providers', detail: 'no file applied', link: '#/map' };
  return { ...tile, value: `revision ${revision}`, detail: quorum ? agreementText(facts) : 'as last agreed' };
}

export const tiles = (facts: Facts): Tile[] =>
  [nodesTile, backendsTile, leaderTile, configurationTile].map((tileOf) => tileOf(facts));

export function nodeCards({ status, members }: Facts): NodeCard[] {
  const hasLearners = members.some(({ voter }) => !voter);
  return orderNodes(members, status.quorum).map((member) => {
    const isLeader = member.id === leaderOf(status);
    const open = member.drain?.connections ?? 0;
    const vote = hasLearners && member.voter ? 'voter' : '';
    const role = isLeader ? 'leader' : vote;
    const detail = open > 0 ? `${count(open, 'connection')} left` : role;
    return { id: member.id, ...nodeState(member, status.quorum), isLeader, detail };
  });
}
