/** A site behind the `oidc` filter: three nodes with one proxy each, a backend and a browser. */
import type { FilterInput, ListenerInput } from '@flotilla/shared';
import { createLineLogger } from '@flotilla/shared/runtime';
import { onTestFinished } from 'vitest';
import { Browser } from './browser.ts';
import { configuredSnapshot, startApp, startConfiguredProxy } from './configured-proxy.ts';
import { CLIENT_SECRET, type IdentityProvider } from './identity-provider.ts';
import { LoginNetwork } from './login-network.ts';

const REAL_NOW = Date.now.bind(Date);

export const SECRETS = { client: CLIENT_SECRET, session: 'a session secret of sufficient length' };

export type OidcInput = Extract<FilterInput, { readonly type: 'oidc' }>;

export const oidcFilter = ({ issuer }: IdentityProvider, fields: Partial<OidcInput> = {}): OidcInput => ({
  type: 'oidc',
  issuer,
  clientId: 'app',
  clientSecret: 'client',
  sessionSecret: 'session',
  claimHeaders: { 'X-User': 'sub', 'X-Name': 'name', 'X-Groups': 'groups', 'X-Phone': 'phone_number' },
  ...fields,
});

export async function startOidcSite(
  provider: IdentityProvider,
  fields: Partial<OidcInput> = {},
  listenerFields: Partial<ListenerInput> = {},
) {
  const filter = oidcFilter(provider, fields);
  const listener = { routes: [{ pool: 'app', filters: [filter] }], ...listenerFields };
  /** Each function completes one pending request for `/poll`. */
  const polls: (() => void)[] = [];
  const app = await startApp(({ url, headers }, response) => {
    const respond = () => void response.setHeader('cache-control', 'max-age=60').end('app');
    response.setHeader('x-user', headers['x-user'] ?? '');
    if (url === '/poll') polls.push(respond);
    else respond();
  });
  const logLines: string[] = [];
  const log = createLineLogger({ node: 'test', thread: 'proxy-0' }, (line) => logLines.push(line));
  const options = { pools: { app: app.port }, secrets: SECRETS };
  const network = new LoginNetwork(3);
  const start = (at: number) =>
    startConfiguredProxy(listener, { ...options, context: { log, logins: network.linkOf(at) } });
  const nodes = [await start(0), await start(1), await start(2)] as const;
  const createBrowser = (): Browser =>
    new Browser({
      'app.test': nodes[0].port,
      'other.test': nodes[0].port,
      [`127.0.0.1:${provider.port}`]: provider.port,
    });
  const browser = createBrowser();
  return {
    app,
    polls,
    nodes,
    network,
    browser,
    createBrowser,
    logLines,
    setSecrets(secrets: Partial<typeof SECRETS>): void {
      for (const node of nodes)
        node.replace(configuredSnapshot(listener, { ...options, secrets: { ...SECRETS, ...secrets } }));
    },
    ageSession(byMs: number): void {
      network.aheadMs += byMs;
      advanceWallClock(byMs);
    },
  };
}

/** Advances the wall clock of the proxies and the provider until the test ends. */
function advanceWallClock(byMs: number): void {
  const previous = Date.now.bind(Date);
  Date.now = () => previous() + byMs;
  onTestFinished(() => void (Date.now = REAL_NOW));
}
