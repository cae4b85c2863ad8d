/**
 * Takes one step of a rotation. Members of two neighboring phases work together, and a phase ends only when every member
 * has stored and loaded its files. A rotation can therefore be interrupted at any point and for any time.
 */
import { type ApiResponse, FlotillaError, ROTATION_PHASES } from '@flotilla/shared';
import type { RequestOrigin } from '../../api/exchange.ts';
import { nameOf } from '../../host/cluster-host.ts';
import type { NodeServices } from '../../node/feature.ts';
import { shortId } from '../../secrets/keyring.ts';
import type { NodeCredentials } from './fingerprints.ts';
import { currentHost } from './members.ts';
import { type Obstacle, obstaclesOf } from './obstacles.ts';
import { reseal } from './reseal.ts';
import { type RotationServices, staleReason } from './start-rotation.ts';
import { hasEnded, isExternal } from './state/rotation.ts';
import { LATEST, type RotationRow } from './state/tables.ts';

type RotationView = ApiResponse<'POST /v1/rotation'>;

const OLD_SNAPSHOTS =
  'Never start an earlier snapshot or image of a node: the members can no longer stop it from running a second cluster.';

const CALLER_HAS_OLD_TOKEN: Obstacle = {
  nodes: [],
  message: 'give the new admin token to all its users, and use it for this command too',
  needsOperator: true,
};

/** `tokenId` is the fingerprint of the caller's token. */
export async function advanceRotation(
  { node, own, survey }: RotationServices,
  id: string,
  tokenId: string,
  by: RequestOrigin,
): Promise<RotationView> {
  const host = await currentHost(node);
  const read = (): RotationRow => {
    const row = host.state.rotations.get(LATEST);
    if (row?.id === id && row.phase !== 'aborted') return row;
    throw new FlotillaError('CONFLICT', 'this rotation was aborted, or replaced by another', {
      hint: 'See flotilla audit.',
    });
  };
  const rotation = read();
  const { phase, items } = rotation;
  if (!hasEnded(rotation)) {
    // The members fetch the new credentials from this node, so it gets them first. The survey reports any error.
    if (phase === 'distribute' && !isExternal(rotation)) await own.reload().catch(() => undefined);
    const surveyed = await survey('reload');
    const stale = staleReason(host, rotation, surveyed.failures.length === 0 ? surveyed.reports : null);
    if (stale !== null)
      throw new FlotillaError('CONFLICT', stale, {
        hint: 'Check flotilla members, then repeat the command. It starts over with other credentials.',
      });
    const waiting = obstaclesOf(rotation, surveyed);
    if (waiting.length > 0) return { ...viewOf(node, rotation), waiting };
    // A member that responded early may still be reconnecting to those that changed their certificates after it.
    if (phase === 'switch' && items.some(({ kind }) => kind === 'ca')) await survey('reload');
    // The repetition in the last phase catches writes that were encrypted before the switch and committed after it.
    if (phase !== 'distribute' && items.some(({ kind }) => kind === 'key' || kind === 'secret'))
      await reseal(host, node.api.sealing.keyring, surveyed.reports, by);
    if (phase === 'switch' && items.some(({ old }) => old.includes(tokenId)))
      return { ...viewOf(node, rotation), waiting: [CALLER_HAS_OLD_TOKEN] };
    await host.propose({
      type: 'rotation.advance',
      id,
      phase: ROTATION_PHASES[ROTATION_PHASES.indexOf(phase) + 1] ?? 'done',
      ...by,
    });
  }
  const after = read();
  return { ...viewOf(node, after), notes: hasEnded(after) ? notesOf(after, await own.inspect()) : [] };
}

export function viewOf({ credentials }: NodeServices, rotation: RotationRow): RotationView {
  const { id, phase, items, replicas } = rotation;
  const caPem = credentials.current.raftTls?.caPem ?? null;
  return {
    id,
    phase,
    external: isExternal(rotation),
    members: replicas.map(nameOf),
    items,
    waiting: [],
    notes: [],
    caPem,
  };
}

function notesOf({ items }: RotationRow, { sources, loaded, plainTokens }: NodeCredentials): string[] {
  const notes = items.flatMap(({ kind, next, old }) => {
    const { location } = sources[kind];
    const backups = (what: string): string[] => [
      `Backups with secrets from before ${new Date().toISOString()} need ${what}; "flotilla restore" names the key of a backup.`,
      next === null
        ? 'Keep it until those backups have expired. Make a new backup now.'
        : `${location}.archive on each node has the old and the new one. Store a copy apart from your backups, and make a new backup.`,
    ];
    const others = plainTokens.filter(({ id }) => !loaded.token.used.includes(id)).map(({ owner }) => owner);
    switch (kind) {
      case 'key':
        return backups(`the old encryption key (${old.map(shortId).join(', ')})`);
      case 'secret':
        return loaded.key.accepted.length > 0 ? [] : backups('the old cluster secret, from which their key is derived');
      case 'ca':
        return [`API clients on other machines, such as Prometheus, need the new CA: ${location} on any node.`];
      case 'token':
        return [
          `API clients on other machines need the new admin token: the first one in ${location} on any node.`,
          ...(others.length === 0
            ? []
            : [`These tokens are stored in plain text and were NOT replaced: ${others.join(', ')}.`]),
        ];
    }
  });
  return items.some(({ kind }) => kind === 'secret' || kind === 'ca') ? [...notes, OLD_SNAPSHOTS] : notes;
}
