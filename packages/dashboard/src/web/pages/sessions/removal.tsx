/** Removes sticky sessions, after a warning about the consequences. */
import type { StickySession } from '@flotilla/shared/api';
import { request } from '../../api/client.ts';
import { backendName } from '../../cluster/backend-names.ts';
import { confirm } from '../../ui/dialog.tsx';
import { perform } from '../../ui/notifications.tsx';

/** Resolves to true if the session was removed. */
export async function removeSession({ pool, key, backend }: StickySession): Promise<boolean> {
  const body = (
    <>
      <p>
        The next request of <bdi class="mono">{key}</bdi> may go to a backend other than {backendName(pool, backend)}.
        The client would lose any state stored only there, such as a shopping cart.
      </p>
      <p>This cannot be undone.</p>
    </>
  );
  if ((await confirm({ title: 'Remove this session?', body, action: 'Remove', danger: true })) === null) return false;
  const run = () => request('DELETE /v1/sessions/:pool/:key', { params: { pool, key } });
  return perform({ run, done: 'The session was removed.' });
}

/** Resolves to true if the sessions were removed. */
export async function removeAllSessions(pool: string): Promise<boolean> {
  const body = (
    <>
      <p>
        All clients of pool {pool} may move to other backends. They would lose any state stored on a single backend,
        such as shopping carts and logins.
      </p>
      <p>This cannot be undone.</p>
    </>
  );
  const title = `Remove all sessions of ${pool}?`;
  if ((await confirm({ title, body, action: 'Remove all', danger: true })) === null) return false;
  const run = () => request('DELETE /v1/sessions', { query: { pool } });
  return perform({ run, done: `The sessions of ${pool} were removed.` });
}
