/** The `cluster.init` command, which stores the key that signs affinity cookies. */
import { type Context, ok } from '../../../state/context.ts';
import type { CommandResult } from '../../../state/result.ts';
import type { ClusterInit } from './commands.ts';

export function applyClusterInit(context: Context, command: ClusterInit): CommandResult {
  const { meta } = context.state;
  if (meta.affinityKey !== '') return ok(context, false);
  meta.affinityKey = command.affinityKey;
  context.changes.config = true;
  return ok(context, true);
}
