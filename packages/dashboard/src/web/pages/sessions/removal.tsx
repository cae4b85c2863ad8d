/** Removes sticky sessions, after a warning about the consequences. */
import type { StickySession } from '@flotilla/shared/api';
import { request } from '../../api/client.ts';
import { backendName } from '../../cluster/backend-names.ts';
import { confirm, type Confirmation } from '../../ui/dialog.tsx';
import { type Change, perform } from '../../ui/notifications.tsx';

/** Resolves to true if the user has confirmed the removal, and it has succeeded. */
async function remove({ title, body, action }: Confirmation, change: Change<unknown>): Promise<boolean> {
  const warning = [<p>{body}</p>, <p>This cannot be undone.</p>];
  return (await confirm({ title, body: warning, action, danger: true })) !== null && perform(change);
}

export function removeSession({ pool, key, backend }: StickySession): Promise<boolean> {
  const body = (
    <>
      The next request of <bdi class="mono">{key}</bdi> may go to a backend other than {backendName(pool, backend)}. The
      client would lose any state stored only there, such as a shopping cart.
    </>
  );
  const run = () => request('DELETE /v1/sessions/:pool/:key', { params: { pool, key } });
  return remove({ title: 'Remove this session?', body, action: 'Remove' }, { run, done: 'The session was removed.' });
}

export function removeAllSessions(pool: string): Promise<boolean> {
  const title = `Remove all sessions of ${pool}?`;
  const body = `All clients of pool ${pool} may move to other backends. They would lose any state stored on a single backend, such as shopping carts and logins.`;
  const run = () => request('DELETE /v1/sessions', { query: { pool } });
  return remove({ title, body, action: 'Remove all' }, { run, done: `The sessions of ${pool} were removed.` });
}
