/** Tests offline validation: the errors that it finds, and the checks that it leaves to the cluster. */
import { type ErrorDetail, FlotillaError } from '@flotilla/shared';
import { CERTIFICATE_ONE as ONE, CERTIFICATE_TWO as TWO } from '@flotilla/shared/testing';
import { stringify } from 'yaml';
import { describe, expect, it } from 'vitest';
import { Keyring } from '../../secrets/keyring.ts';
import { checkDocument } from './check-document.ts';

const POOL = { name: 'api', backends: [{ id: 'b1', address: '10.0.0.1:80' }] };
const LISTENER = { name: 'web', port: 8080, protocol: 'http', routes: [{ pool: 'api' }] };

const check = (document: unknown) => checkDocument(stringify(document));

function errorsOf(text: string): readonly ErrorDetail[] {
  try {
    checkDocument(text);
  } catch (error) {
    if (error instanceof FlotillaError && error.code === 'INVALID_CONFIG') return error.details;
    throw error;
  }
  return [];
}

const pathsOf = (document: unknown): string[] => errorsOf(stringify(document)).map(({ path }) => path);

describe('validation errors', () => {
  it('reports schema errors, broken references and control characters in one pass', () => {
    const pools = [{ ...POOL, algorithm: 'none' }];
    const listeners = [
      { ...LISTENER, routes: [{ pool: 'other' }] },
      { ...LISTENER, port: 8081, name: 'two\nlines' },
    ];
    expect(pathsOf({ pools, listeners })).toEqual(
      expect.arrayContaining(['pools[0].algorithm', 'listeners[0].routes[0].pool', 'listeners[1].name']),
    );
  });

  it('reports a mismatched private key and an invalid certificate', () => {
    expect(pathsOf({ certificates: [{ name: 'one', certPem: ONE.certPem, keyPem: TWO.keyPem }] })).toEqual([
      'certificates[0].keyPem',
    ]);
    expect(pathsOf({ certificates: [{ name: 'one', certPem: TWO.keyPem, keyPem: '(kept)' }] })).toEqual([
      'certificates[0].certPem',
    ]);
  });

  it('reports certificates that were concatenated without a line break', () => {
    const certificates = [{ name: 'corp', certPem: ONE.certPem.trim() + TWO.certPem }];
    expect(errorsOf(stringify({ certificates }))).toEqual([
      { path: 'certificates[0].certPem', message: 'needs a line break between two certificates' },
    ]);
  });

  it('rejects invalid YAML, an empty file and a top-level list', () => {
    expect(errorsOf('pools: [')).toEqual([{ path: '', message: expect.stringContaining('invalid YAML') }]);
    expect(errorsOf('# nothing\n')).toEqual([{ path: '', message: 'is empty' }]);
    expect(errorsOf('[]')).not.toEqual([]);
  });
});

describe('checks that need a cluster', () => {
  it('lists no skipped checks if the document does not depend on the cluster', () => {
    expect(check({ pools: [POOL] })).toEqual({ warnings: [], notChecked: [] });
  });

  it('lists ports, kept or encrypted keys and newer fields as not checked', () => {
    const keyring = new Keyring({ keys: ['ab'.repeat(32)], clusterSecret: '', clusterName: 'test' });
    const certificates = [
      { name: 'one', certPem: ONE.certPem, keyPem: '(kept)' },
      { name: 'two', certPem: TWO.certPem, keyPem: keyring.seal('two', TWO.keyPem) },
      { name: 'three', ...ONE },
    ];
    const routes = [{ pool: POOL.name, public: true }];
    const secure = { ...LISTENER, routes, protocol: 'https', tls: { certificates: ['one', 'two', 'three'] } };
    const { warnings, notChecked } = check({ pools: [POOL], certificates, listeners: [secure] });
    expect(warnings).toEqual([]);
    expect(notChecked.map(({ path }) => path)).toEqual([
      'listeners',
      'certificates[0].keyPem',
      'certificates[1].keyPem',
      'listeners[0].routes[0].public',
    ]);
  });
});

it('warns about a route that is open beside a protected one, unless it is public', () => {
  const shop = { match: { host: 'shop.test' }, pool: 'shop', filters: [{ type: 'deny', when: { path: '/admin' } }] };
  const warningsOf = (more: object) =>
    check({
      listeners: [
        {
          name: 'web',
          port: 80,
          protocol: 'http',
          routes: [shop, { match: { host: 'www.test' }, pool: 'shop', ...more }],
        },
      ],
      pools: [{ name: 'shop', backends: [{ id: 'b1', address: '10.0.0.1:80' }] }],
    }).warnings;
  expect(warningsOf({})).toEqual([
    { path: 'listeners[0].routes[1]', message: expect.stringMatching(/www\.test\/admin.*public: true/) },
  ]);
  expect(warningsOf({ public: true })).toEqual([]);
});
