/** Tests what the store of the DNS provider commits. */
import { createLogger } from '@flotilla/shared/runtime';
import { expect, it } from 'vitest';
import type { CommandOk } from '../../state/result.ts';
import { sampleDocument, type TestCommand, TestLog } from '../../state-machine/testing/log.ts';
import { type DnsResult, DnsStore, storedResult } from './dns-store.ts';

const SOURCE = 'address pods.test 80 auto';

it('leaves the absence of subsets for the next leader', async () => {
  const log = new TestLog();
  log.join('n1');
  log.run({ type: 'config.replace', document: sampleDocument(0, { discover: { name: 'pods.test', port: 80 } }) });
  const host = {
    state: log.state,
    proposeAsLeader: (command: object) => Promise.resolve(log.run(command as TestCommand) as CommandOk),
  };
  const store = new DnsStore(host, createLogger({ level: 'silent', nodeId: 'n1', thread: 'control' }));
  const items = [{ address: '198.18.0.2:80', priority: 0, weight: 0 }];
  for (const absenceMs of [0, 60_000, 0]) {
    const result: DnsResult = { kind: 'endpoints', name: 'api', source: SOURCE, items, absenceMs, error: '' };
    if (store.pendingBytes(result) > 0) await store.commit({ put: [result], removed: [] });
    expect(storedResult(log.state, 'api', SOURCE)).toEqual({ items, absenceMs });
    expect(store.pendingBytes(result)).toBe(0);
  }
});
