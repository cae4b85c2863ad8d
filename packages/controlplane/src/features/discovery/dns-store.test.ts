/** Tests what the store of the DNS provider commits at each feature level. */
import { LEVEL_OF } from '@flotilla/shared';
import { createLogger } from '@flotilla/shared/runtime';
import { expect, it } from 'vitest';
import type { CommandOk } from '../../state/result.ts';
import { sampleDocument, type TestCommand, TestLog } from '../../state-machine/testing/log.ts';
import { type DnsResult, DnsStore, storedResult } from './dns-store.ts';

const SOURCE = 'address pods.test 80 auto';

it.each([
  [LEVEL_OF.discoveredSubsets - 1, [0, 0, 0]],
  [LEVEL_OF.discoveredSubsets, [0, 60_000, 0]],
])('at feature level %i, leaves these absences of subsets for the next leader: %j', async (level, expected) => {
  const log = new TestLog(level);
  log.join('n1');
  log.run({ type: 'config.replace', document: sampleDocument(0, { discover: { name: 'pods.test', port: 80 } }) });
  const host = {
    state: log.state,
    proposeAsLeader: (command: object) => Promise.resolve(log.run(command as TestCommand) as CommandOk),
  };
  const store = new DnsStore(host, createLogger({ level: 'silent', nodeId: 'n1', thread: 'control' }));
  const items = [{ address: '198.18.0.2:80', priority: 0, weight: 0 }];
  for (const [at, absenceMs] of [0, 60_000, 0].entries()) {
    const result: DnsResult = { kind: 'endpoints', name: 'api', source: SOURCE, items, absenceMs, error: '' };
    if (store.pendingBytes(result) > 0) await store.commit({ put: [result], removed: [] });
    expect(storedResult(log.state, 'api', SOURCE)).toEqual({ items, absenceMs: expected[at] });
    expect(store.pendingBytes(result)).toBe(0);
  }
});
