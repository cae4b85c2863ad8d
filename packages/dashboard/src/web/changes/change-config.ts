/** Runs a change of the configuration and offers to undo it. */
import { request } from '../api/client.ts';
import { perform } from '../ui/notifications.tsx';

/**
 * Resolves to true if the change succeeded. Undo restores `previousRevision` exactly, which needs the role `admin`. It
 * fails if there has been another change since, so that this change is not lost.
 */
export function changeConfig(
  run: () => Promise<{ readonly revision: number }>,
  done: string,
  previousRevision: number,
): Promise<boolean> {
  const undo = ({ revision }: { readonly revision: number }) =>
    request('POST /v1/config/rollback', {
      body: { revision: previousRevision, exact: true },
      query: { changeApps: '*' },
      revision,
    });
  return perform({
    run,
    done,
    undo: previousRevision > 0 ? undo : undefined,
    undone: `Rolled back to revision ${previousRevision}.`,
  });
}
