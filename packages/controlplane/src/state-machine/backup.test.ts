/** Tests backup and restore, secret redaction and corruption detection. */
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type Backup, captureBackup, restoreBackup } from './backup.ts';
import { checkState } from './check-state.ts';
import { stateDigest } from './digest.ts';
import { pinsPut, step, SETUP_COMMANDS } from './testing/arbitrary.ts';
import { sampleDocument, TestLog } from './testing/log.ts';

const pem = (kind: string, text: string) => `-----BEGIN ${kind}-----\n${text}\n-----END ${kind}-----`;
const KEY = pem('PRIVATE KEY', 'QUFB');
const PREVIOUS_KEY = pem('PRIVATE KEY', 'QkJC');

/** Serializes a backup as the API does. */
function file(log: TestLog, secrets: boolean): string {
  const parts = captureBackup(log.state, secrets);
  return [...parts].map((part) => (typeof part === 'string' ? part : Buffer.from(part).toString('base64'))).join('');
}

function restored(text: string) {
  const backup = JSON.parse(text) as Backup;
  return restoreBackup(
    backup,
    backup.pins.map((records) => Buffer.from(records, 'base64')),
  );
}

function populatedLog(): TestLog {
  const log = new TestLog();
  log.join('n1', 'n2', 'n3');
  log.run({ type: 'cluster.init', affinityKey: 'signs affinity cookies' });
  const affinity = { type: 'source-ip', ttlMs: 60_000 };
  for (const keyPem of [PREVIOUS_KEY, KEY]) {
    const certificates = [{ name: 'site', certPem: pem('CERTIFICATE', 'AA=='), keyPem }];
    log.run({ type: 'config.replace', document: { ...sampleDocument(3, { affinity }), certificates } });
  }
  log.run(pinsPut(Array.from({ length: 20 }, (_, at) => ['api', at, at % 3] as const)));
  log.run({ type: 'backend.set', pool: 'api', id: 'b2', weight: 7, author: 'alice' });
  return log;
}

describe('a backup with secrets', () => {
  it('restores the full state with the same digest', () => {
    const log = populatedLog();
    const again = restored(file(log, true));
    expect(stateDigest(again)).toBe(log.machine.digest());
    expect(checkState(again)).toEqual([]);
    expect([again.meta, again.pins.size, again.history.size]).toEqual([log.state.meta, 20, 3]);
    expect(again.certificates.get('site')?.keyPem).toBe(KEY);
  });

  it('captures a consistent backup while writes continue', () => {
    const log = populatedLog();
    const digest = log.machine.digest();
    const texts: string[] = [];
    for (const part of captureBackup(log.state, true)) {
      texts.push(typeof part === 'string' ? part : Buffer.from(part).toString('base64'));
      log.run({ type: 'backend.set', pool: 'api', id: 'b1', weight: texts.length });
      log.run({ type: 'pins.delete', pool: 'api', session: `client-${texts.length}` });
    }
    expect(stateDigest(restored(texts.join('')))).toBe(digest);
  });

  it('restores any generated state from its backup', () => {
    fc.assert(
      fc.property(fc.array(step, { maxLength: 40, size: 'max' }), (steps) => {
        const log = new TestLog();
        for (const command of SETUP_COMMANDS) log.run(command);
        for (const { command, waitMs } of steps) {
          log.pass(waitMs);
          log.run(command);
        }
        const again = restored(file(log, true));
        expect([stateDigest(again), checkState(again)]).toEqual([log.machine.digest(), []]);
      }),
      { numRuns: 12 },
    );
  });
});

describe('a backup without secrets', () => {
  it('omits current and historical keys, counts the omitted keys and still restores', () => {
    const log = populatedLog();
    const text = file(log, false);
    for (const secret of ['QUFB', 'QkJC', 'signs affinity cookies']) expect(text).not.toContain(secret);
    expect((JSON.parse(text) as Backup).keysLeftOut).toBe(1);
    const again = restored(text);
    expect([again.meta.affinityKey, again.certificates.get('site')?.keyPem]).toEqual(['', '']);
    expect(again.history.size).toBe(3);
  });
});

it('rejects a backup file that was modified', () => {
  const backup = JSON.parse(file(populatedLog(), true)) as Backup;
  const { meta, tables, pins } = backup;
  const changed: readonly Partial<Backup>[] = [
    { meta: { ...meta, revision: meta.revision + 1 } },
    { tables: { ...tables, audit: tables.audit?.slice(1) ?? [] } },
    { pins: pins.slice(1) },
    { tables: { ...tables, unheard: [] } as Backup['tables'] },
  ];
  for (const change of changed) expect(() => restored(JSON.stringify({ ...backup, ...change }))).toThrow(/^the backup/);
});
