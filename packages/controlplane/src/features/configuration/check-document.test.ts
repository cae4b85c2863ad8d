/** A document without a cluster: all that is wrong with it, and what only a cluster can know. */
import { type ErrorDetail, FlotillaError } from '@flotilla/shared';
import { CERTIFICATE_ONE as ONE, CERTIFICATE_TWO as TWO } from '@flotilla/shared/testing';
import { stringify } from 'yaml';
import { describe, expect, it } from 'vitest';
import { Keyring } from '../../secrets/keyring.ts';
import { checkDocument } from './check-document.ts';

const POOL = { name: 'api', backends: [{ id: 'b1', address: '10.0.0.1:80' }] };
const LISTENER = { name: 'web', port: 8080, protocol: 'http', routes: [{ pool: 'api' }] };

const check = (document: unknown) => checkDocument(stringify(document));

function faultsOf(text: string): readonly ErrorDetail[] {
  try {
    checkDocument(text);
  } catch (error) {
    if (error instanceof FlotillaError && error.code === 'INVALID_CONFIG') return error.details;
    throw error;
  }
  return [];
}

const pathsOf = (document: unknown): string[] => faultsOf(stringify(document)).map(({ path }) => path);

describe('what is wrong', () => {
  it('is found in the shape, in relations and in texts, in one pass', () => {
    const pools = [{ ...POOL, algorithm: 'none' }];
    const listeners = [
      { ...LISTENER, routes: [{ pool: 'other' }] },
      { ...LISTENER, port: 8081, name: 'two\nlines' },
    ];
    expect(pathsOf({ pools, listeners })).toEqual(
      expect.arrayContaining(['pools[0].algorithm', 'listeners[0].routes[0].pool', 'listeners[1].name']),
    );
  });

  it('is found in certificates: the key of another one, and no certificate at all', () => {
    expect(pathsOf({ certificates: [{ name: 'one', certPem: ONE.certPem, keyPem: TWO.keyPem }] })).toEqual([
      'certificates[0].keyPem',
    ]);
    expect(pathsOf({ certificates: [{ name: 'one', certPem: TWO.keyPem, keyPem: '(kept)' }] })).toEqual([
      'certificates[0].certPem',
    ]);
  });

  it('is found in files that were joined without a line break', () => {
    const certificates = [{ name: 'corp', certPem: ONE.certPem.trim() + TWO.certPem }];
    expect(faultsOf(stringify({ certificates }))).toEqual([
      { path: 'certificates[0].certPem', message: 'needs a line break between two certificates' },
    ]);
  });

  it('is told of what is no document', () => {
    expect(faultsOf('pools: [')).toEqual([{ path: '', message: expect.stringContaining('invalid YAML') }]);
    expect(faultsOf('# nothing\n')).toEqual([{ path: '', message: 'is empty' }]);
    expect(faultsOf('[]')).not.toEqual([]);
  });
});

describe('what depends on the cluster', () => {
  it('is nothing where nothing does', () => {
    expect(check({ pools: [POOL] })).toEqual({ warnings: [], notChecked: [] });
  });

  it('is listed: ports, keys that it keeps or encrypted, fields that came later', () => {
    const keyring = new Keyring({ keys: ['ab'.repeat(32)], clusterSecret: '', clusterName: 'test' });
    const certificates = [
      { name: 'one', certPem: ONE.certPem, keyPem: '(kept)' },
      { name: 'two', certPem: TWO.certPem, keyPem: keyring.seal('two', TWO.keyPem) },
      { name: 'three', ...ONE },
    ];
    const pools = [{ ...POOL, closeWhenDown: true }];
    const { warnings, notChecked } = check({ pools, certificates, listeners: [LISTENER] });
    expect(warnings).toEqual([]);
    expect(notChecked.map(({ path }) => path)).toEqual([
      'listeners',
      'certificates[0].keyPem',
      'certificates[1].keyPem',
      'pools[0].closeWhenDown',
    ]);
  });
});
