/** Replays a log that the planner of the previous release has written, and finishes the upgrade. No host may notice it. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { AppLog, compileRouting, servedCertificate } from '@flotilla/controlplane/testing';
import { TestAuthority } from '@flotilla/dataplane/testing';
import { FEATURE_LEVEL, FLOOR } from '@flotilla/shared';
import { certificateFacts } from '@flotilla/shared/runtime';
import { expect, test } from 'vitest';
import { hasRelease, PREVIOUS_RELEASE, releasedCode } from '../harness/released-code.ts';

/** The state machine orders nothing, so these are never contacted. */
const [CA, NEXT_CA] = ['https://one.test/directory', 'https://two.test/directory'];

const authority = await TestAuthority.create();
const upload = async (name: string, host: string) => ({ name, ...(await authority.issue(name, [host])) });

const appOf = (app: string, host: string, fields = {}) => ({
  app,
  hosts: [host],
  backends: [`${app}.test:80`],
  ...fields,
});
const APPS = [
  appOf('shop', 'shop.example.com'),
  appOf('intranet', 'intranet.example.com', { certificate: 'company' }),
  appOf('borrows-upload', 'news.example.com'),
  appOf('previews', '*.example.org'),
  appOf('borrows-wildcard', 'wiki.example.org'),
  appOf('offered', 'a.example.net'),
  appOf('plain', 'plain.corp.test'),
];

/** An independent statement of docs/tls.md and docs/owners.md. Returns the action and the certificate of each origin. */
function visits(log: AppLog): Record<string, unknown> {
  const { listeners } = compileRouting(log.state);
  const pemOf = (name = '') => servedCertificate(log.state, name)?.certPem ?? '';
  const entries = listeners.flatMap(({ port, tls, routes }) =>
    routes.map(({ match: { host }, action }) => {
      const offered = tls?.certificates.filter((name) => tls.reserved?.[name] === undefined) ?? [];
      const withName = (wanted = '') =>
        offered.find((name) => certificateFacts(pemOf(name))?.dnsNames.includes(wanted));
      const name = tls?.assigned?.[host!]?.[0] ?? withName(host!) ?? withName(host!.replace(/^[^.]+/, '*'));
      return [`${host}:${port}`, [action.type, name, pemOf(name)]];
    }),
  );
  return Object.fromEntries(entries);
}

async function issueOrders(log: AppLog): Promise<void> {
  for (const [name, { acme }] of [...log.state.certificates.entries()])
    if (acme && !servedCertificate(log.state, name))
      AppLog.prototype.issue.call(log, name, await authority.issue(name, acme.domains));
}

test('keeps the certificate of each host, also a borrowed one, until its file asks for another', async ({ skip }) => {
  skip(!hasRelease(PREVIOUS_RELEASE.commit), 'needs the history of the repository');
  const entry = join(await releasedCode(PREVIOUS_RELEASE.commit), 'packages/controlplane/src/testing/index.ts');
  const old = new ((await import(pathToFileURL(entry).href)) as { AppLog: typeof AppLog }).AppLog();
  const stored = await Promise.all([upload('net', '*.example.net'), upload('company', '*.example.com')]);
  const corp = await upload('corp', '*.corp.test');
  const clusterFile = (directory: string, certificates: readonly { readonly name: string }[], hosts: string[]) => {
    const routes = hosts.map((host) => ({ match: { host }, respond: { status: 200 } }));
    const tls = { certificates: certificates.map(({ name }) => name).filter((name) => name !== 'company') };
    const listeners = [{ name: 'https', port: 443, protocol: 'https', tls, routes }];
    return { settings: { acme: { directory } }, certificates, listeners };
  };
  old.applyCluster(clusterFile(CA, stored, []));
  for (const app of APPS) {
    old.apply(app);
    await issueOrders(old);
  }
  // In the previous release, these changes reach an app only with its next apply.
  const last = clusterFile(NEXT_CA, [...stored, corp], ['exposed.example.org']);
  old.applyCluster(last);

  const log = new AppLog(FLOOR.level);
  log.machine.apply(old.entries.slice(log.entries.length));
  log.entries.push(...old.entries.slice(log.entries.length));
  log.pass(Date.now() - log.nowMs);
  const [before, { revision }] = [visits(log), log.state.meta];
  expect(before).toMatchObject({
    'news.example.com:443': ['pool', 'company', expect.anything()],
    'wiki.example.org:443': ['pool', 'wildcard-example-org', expect.anything()],
    'exposed.example.org:443': ['respond', 'wildcard-example-org', expect.anything()],
  });
  expect(log.settle(), 'updates during the upgrade').toBe(0);
  log.announce('n1', FEATURE_LEVEL);
  log.must({ type: 'features.raise', level: FEATURE_LEVEL });
  expect([visits(log), log.settle(), log.applyCluster(last).changed]).toEqual([before, 0, false]);
  log.must({ type: 'config.rollback', revision });
  expect([visits(log), log.settle()], 'after a rollback').toEqual([before, 0]);
  log.apply(APPS);
  await issueOrders(log);
  log.settle();
  expect(visits(log)).toEqual(before);
  expect(log.describe('borrows-wildcard').keptCertificates).toEqual({ 'wiki.example.org': ['wildcard-example-org'] });

  log.apply([appOf('borrows-wildcard', 'wiki.example.org', { acme: {} }), appOf('new', 'new.example.com')]);
  await issueOrders(log);
  log.settle();
  expect(visits(log)).toMatchObject({
    'wiki.example.org:443': ['pool', 'wiki-example-org', expect.anything()],
    'new.example.com:443': ['pool', 'new-example-com', expect.anything()],
  });
});
