/** Reports on which nodes a block or a purge is in force. */
import { type ApiResponse, EXIT } from '@flotilla/shared';
import { CliError } from '../../cli-error.ts';
import { warn } from '../../output/index.ts';

export type Confirmation = Pick<ApiResponse<'POST /v1/blocks'>, 'confirmed' | 'unconfirmed'>;

export const nodesText = (ids: readonly string[]): string => (ids.length === 0 ? '' : ` on ${ids.join(', ')}`);

/** A node that is down fails no command, as with `--wait all`. It gets the change when it returns. */
export function reportUnconfirmed(nodes: Confirmation['unconfirmed']): void {
  for (const { id, reason } of nodes) warn(`${id} has not applied this: ${reason}`);
  const running = nodes.flatMap(({ id, isRunning }) => (isRunning ? id : []));
  if (running.length > 0)
    throw new CliError(EXIT.failure, `the change is stored, but not yet in force on ${running.join(', ')}`);
}
