/** No document from before the upgrade turns the certificate of an app into one that the cluster offers. */
import { FEATURE_LEVEL, LEVEL_OF } from '@flotilla/shared';
import { withoutOwned } from '@flotilla/shared/apps';
import { beforeEach, expect, it } from 'vitest';
import { readConfig, readRollback } from '../../configuration/state/index.ts';
import { ownedSince } from '../cluster-file/cluster-file.ts';
import { CertificateChoice } from '../resources/certificate-choice.ts';
import { AppLog } from '../testing/app-log.ts';
import { appOf, certificateOf } from '../testing/samples.ts';

const [main, company, lent] = await Promise.all([
  certificateOf('main', 'example.com'),
  certificateOf('company', '*.example.com'),
  certificateOf('lent', '*.example.org'),
]);
const site = (name: string, fields = {}) => appOf(name, { hosts: [`${name}.example.com`], ...fields });
const https = (certificates: string[], hosts: string[]) => ({
  ...{ name: 'https', port: 443, protocol: 'https', tls: { certificates } },
  routes: hosts.map((host) => ({ match: { host }, respond: { status: 200 } })),
});
const EXPOSED = ['exposed.example.com', 'exposed.example.org'];
/** What `get config` has written before the upgrade. */
const savedFile = (hosts = EXPOSED) => ({
  listeners: [https(['main', 'company', 'lent'], hosts), { name: 'http', port: 80, protocol: 'http' }],
  certificates: [main, company, lent],
});

let log: AppLog;
let revision: number;
beforeEach(() => {
  log = new AppLog(LEVEL_OF.assignedCertificates - 1);
  log.applyCluster({ listeners: [https(['main'], [])], certificates: [main, company] });
  log.apply(site('intranet', { certificate: 'company' }));
  log.apply(appOf('lender', { hosts: ['lender.example.org'], certificates: [lent] }));
  log.apply(site('public', { acme: {} }));
  log.issue('public-example-com', company);
  log.applyCluster(savedFile());
  revision = log.state.meta.revision;
});

function upgrade(): void {
  log.announce('n1', FEATURE_LEVEL);
  log.must({ type: 'features.raise', level: FEATURE_LEVEL });
}

const tls = () => log.state.listeners.get('https')?.tls;
const chosen = (host: string) => new CertificateChoice(log.state).chosen('https', host);

function certificateOfNewApp(): string | null {
  log.apply(site('new'));
  return chosen('new.example.com');
}

it('keeps the certificate of a site that has borrowed it, but does not offer it to a new app', () => {
  upgrade();
  expect([...EXPOSED.map(chosen), certificateOfNewApp()]).toEqual(['company', 'lent', 'new-example-com']);
});

it('changes nothing for an unchanged cluster file, a whole configuration or a listener from before the upgrade', () => {
  const document = readConfig(log.state, LEVEL_OF.assignedCertificates - 1);
  upgrade();
  const results = [
    log.applyCluster(savedFile()),
    log.must({ type: 'config.replace', document }),
    log.must({ type: 'resource.put', kind: 'listener', name: 'https', value: document.listeners[0] }),
  ];
  expect(results.map(({ changed }) => changed)).toEqual([false, false, false]);
});

it("gives a new site of that file the cluster's certificate, but not that of an app", () => {
  upgrade();
  const hosts = ['next.example.com', 'next.example.org'];
  log.applyCluster(savedFile([...EXPOSED, ...hosts]));
  expect([...hosts.map(chosen), certificateOfNewApp()]).toEqual(['company', null, 'new-example-com']);
});

it('offers a listed certificate once it is moved to the cluster', () => {
  upgrade();
  log.must({ type: 'owner.set', item: { kind: 'certificate', name: 'company' }, ownership: { app: null } });
  log.applyCluster(savedFile());
  expect(certificateOfNewApp()).toBe('company');
});

it('keeps the reservations in a rollback to a revision from before the upgrade', () => {
  upgrade();
  const before = tls();
  for (const name of log.names) log.delete(name);
  log.must({ type: 'config.rollback', revision });
  expect(tls()).toMatchObject({ reserved: before?.reserved, assigned: { 'intranet.example.com': ['company'] } });
  expect([...EXPOSED, 'public.example.com'].map(chosen)).toEqual(['company', 'lent', 'public-example-com']);
  expect(certificateOfNewApp()).toBe('new-example-com');
});

it('keeps them in a rollback of the cluster alone', () => {
  upgrade();
  log.applyCluster(withoutOwned(readRollback(log.state, { revision })!, ownedSince(log.state, revision)));
  expect([...EXPOSED.map(chosen), certificateOfNewApp()]).toEqual(['company', 'lent', 'new-example-com']);
});

it.for(['stayed on', 'left'])(
  'reserves the certificate of a deleted app that a rollback restores, if it had %s the listener before the upgrade',
  (fate) => {
    const file = { listeners: [https(['main'], [])], certificates: [main, company] };
    log.applyCluster(file);
    log.delete('intranet');
    if (fate === 'left') log.applyCluster(file);
    expect(tls()?.certificates.includes('company')).toBe(fate !== 'left');
    upgrade();
    log.must({ type: 'config.rollback', revision });
    expect([chosen('intranet.example.com'), certificateOfNewApp()]).toEqual(['company', 'new-example-com']);
  },
);
