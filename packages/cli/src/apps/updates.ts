/** Waits for what the leader changes once the certificates of apps are issued. */
import type { AppDetail, AppOutcome } from '@flotilla/shared';
import type { ApiClient } from '../client/index.ts';
import { Deadline, NotYet, waitFor } from '../wait.ts';

const UPDATE_WAIT_MS = 10_000;
const UPDATE_POLL_MS = 200;

type Pending = Pick<AppDetail, 'deferredRedirects' | 'interimCertificates'>;

/** Returns the outcomes with the redirects that are still missing. `uncertified` are the hosts without a certificate. */
export async function awaitUpdates(
  client: ApiClient,
  outcomes: readonly AppOutcome[],
  uncertified: ReadonlySet<string>,
  print: (text: string) => void,
): Promise<AppOutcome[]> {
  const deadline = new Deadline(UPDATE_WAIT_MS);
  const updated: AppOutcome[] = [];
  for (const app of outcomes) {
    const isDue = ({ deferredRedirects = [], interimCertificates = [] }: Pending): boolean =>
      deferredRedirects.some((host) => !uncertified.has(host)) ||
      (interimCertificates.length > 0 && app.hosts.every(({ host }) => !uncertified.has(host)));
    let pending: Pending = app;
    const poll = async () => {
      pending = await client.get('GET /v1/apps/:name', { params: { name: app.name } });
      return isDue(pending) ? new NotYet() : null;
    };
    if (isDue(app)) await waitFor(poll, { everyMs: UPDATE_POLL_MS, deadline, onTimeout: () => null });
    const { deferredRedirects = app.deferredRedirects } = pending;
    if (deferredRedirects.length < app.deferredRedirects.length) print(`app ${app.name}: HTTP redirects to HTTPS`);
    updated.push({ ...app, deferredRedirects });
  }
  return updated;
}
