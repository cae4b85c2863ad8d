/** Replays edits of the Secret and the Service of an Ingress. */
import { CERTIFICATE_ONE as ONE, CERTIFICATE_TWO as TWO } from '@flotilla/shared/testing';
import { expect, test } from 'vitest';
import { DesiredState } from './desired-state.ts';
import { translateIngresses } from './ingress/index.ts';
import { LastValid } from './last-valid.ts';
import type { IndexedObjects } from './services/endpoints.ts';
import { classManifest, ingressManifest, secretManifest } from './testing/ingress.ts';
import { type Manifest, objectsOf } from './testing/objects.ts';

const secret = (cert: string, key: string, ca = '') =>
  secretManifest('tls', { 'tls.crt': cert, 'tls.key': key, 'ca.crt': ca });
const service = (annotations = {}) => ({
  kind: 'Service' as const,
  metadata: { namespace: 'shop', name: 'a', annotations },
  spec: { ports: [{ port: 80, nodePort: 30_080 }] },
});

function start() {
  const site = ingressManifest('web', ['a.test'], { spec: { tls: [{ hosts: ['a.test'], secretName: 'tls' }] } });
  const objects = {} as IndexedObjects;
  const code = { translators: { Ingresses: translateIngresses }, endpointsOf: () => [] };
  const controllerName = 'flotilla.dev/controller';
  const state = new DesiredState(code, objects, { controllerName, isDefault: false, targets: 'pods' });
  return (...manifests: Manifest[]) => {
    Object.assign(objects, objectsOf([classManifest(), site, ...manifests]));
    const update = state.translate();
    const resources = update !== null && 'resources' in update ? update.resources : [];
    const warnings = state.updates({ addresses: {}, rejected: [] }, '').flatMap((it) => it.warnings ?? []);
    const certificates = resources.flatMap((it) => (it.kind === 'certificate' ? [it.value.certPem] : []));
    return { update, certificates, reasons: warnings.map(({ reason }) => reason) };
  };
}
const IGNORED = { update: null, reasons: ['InvalidEdit'] };

test('serves a temporary certificate until a valid one replaces it, and forgets a deleted one', () => {
  const apply = start();
  expect(apply(service()).reasons).toContain('SelfSignedCertificate');
  expect(apply(service(), secret(ONE.certPem, ONE.keyPem)).certificates).toEqual([ONE.certPem]);
  expect(apply(service(), secret(ONE.certPem, TWO.keyPem))).toMatchObject(IGNORED);
  expect(apply(service(), secret('', TWO.keyPem))).toMatchObject(IGNORED);
  expect(apply(service(), secret(TWO.certPem, TWO.keyPem))).toMatchObject({ certificates: [TWO.certPem], reasons: [] });
  apply(service());
  expect(apply(service(), secret('', '')).reasons).toContain('InvalidCertificate');
});

test.each([{}, { 'flotilla.dev/targets': 'node-ports' }])('keeps the targets %o after an invalid edit', (valid) => {
  const apply = start();
  const tls = secret(ONE.certPem, ONE.keyPem);
  apply(service(valid), tls);
  expect(apply(service({ 'flotilla.dev/targets': 'nodes' }), tls)).toMatchObject(IGNORED);
});

test('applies a new client CA although the key pair is invalid', () => {
  const memory = new LastValid();
  const read = (manifest: Manifest) => memory.view(objectsOf([manifest])).get('Secret', 'shop', 'tls');
  read(secret(ONE.certPem, ONE.keyPem, 'old'));
  expect(read(secret('', '', 'new'))).toMatchObject(secret(ONE.certPem, ONE.keyPem, 'new'));
});
