/** Tests the replicated state of blocks, its pages, and the checks before a block is proposed. */
import { describe, expect, it } from 'vitest';
import { BLOCK_BATCH_MAX_COUNT, BLOCKS_MAX_COUNT, FEATURE_LEVEL, LEVEL_OF, parseNetwork } from '@flotilla/shared';
import { sampleDocument, TestLog } from '../../state-machine/testing/log.ts';
import { readAudit } from '../../state/journal.ts';
import { AUDIT_MAX_COUNT } from '../../state/limits.ts';
import { blockWarnings, parseNetworks, refuseRisky } from './checks.ts';
import { pageOfBlocks } from './list.ts';
import { NodeAddresses } from './node-addresses.ts';

const HOUR_MS = 3_600_000;

function setUp(document: object = sampleDocument(1), level?: number) {
  const log = new TestLog(level);
  log.join('n1');
  expect(log.run({ type: 'config.replace', document })).toMatchObject({ ok: true });
  log.isChecked = false;
  const add = (addresses: string[], ttlMs = HOUR_MS, reason = '') =>
    log.run({ type: 'block.add', addresses, ttlMs, reason, author: 'alice' });
  return { log, add, state: log.state };
}

const nth = (number: number): string => `10.${number >> 16}.${(number >> 8) & 255}.${number & 255}`;

describe('the state of blocks', () => {
  it('extends a repeated block but never shortens it, and creates no revision', () => {
    const { log, add, state } = setUp();
    const { revision } = state.meta;
    add(['10.0.0.1'], HOUR_MS, 'first');
    expect(add(['10.0.0.1'], 1_000, 'shorter')).toMatchObject({ ok: true, changed: false });
    expect(state.blocks.get('10.0.0.1')).toMatchObject({ untilMs: log.nowMs + HOUR_MS, reason: 'first' });
    add(['10.0.0.1'], 2 * HOUR_MS, 'longer');
    expect(state.blocks.get('10.0.0.1')).toMatchObject({ untilMs: log.nowMs + 2 * HOUR_MS, reason: 'longer' });
    expect(log.run({ type: 'block.lift', addresses: ['10.0.0.1', '10.0.0.2'] })).toMatchObject({ changed: true });
    expect([state.blocks.size, state.meta.revision]).toEqual([0, revision]);
    expect(readAudit(state).slice(0, 3)).toMatchObject([
      { summary: 'unblocked 10.0.0.1' },
      { summary: 'blocked 10.0.0.1 for 2h: longer', author: 'alice' },
      { summary: 'blocked 10.0.0.1 for 1h: first' },
    ]);
  });

  it('deletes the rows of expired blocks within a minute', () => {
    const { log, add, state } = setUp();
    add(['10.0.0.1'], 5_000);
    add(['10.0.0.2']);
    log.wait(65_000);
    expect([...state.blocks.keys()]).toEqual(['10.0.0.2']);
  });

  it('rejects a whole command with an address that is not canonical, and any below its feature level', () => {
    const { add, state } = setUp();
    expect(add(['10.0.0.1', '10.0.0.1/24'])).toMatchObject({ code: 'BAD_REQUEST' });
    expect(state.blocks.size).toBe(0);
    expect(setUp(undefined, LEVEL_OF.blocks - 1).add(['10.0.0.1'])).toMatchObject({ ok: false });
  });

  it('refuses new blocks beyond the limit, but extends existing ones and reuses the room of expired ones', () => {
    const { log, add, state } = setUp();
    for (let start = 0; start < BLOCKS_MAX_COUNT; start += BLOCK_BATCH_MAX_COUNT) {
      const batch = Array.from({ length: BLOCK_BATCH_MAX_COUNT }, (_, at) => nth(start + at));
      add(batch, start === 0 ? 1_000 : HOUR_MS);
    }
    expect(add(['11.0.0.1'])).toMatchObject({ code: 'CONFLICT', message: expect.stringContaining('limit of 100000') });
    expect(add([nth(0)])).toMatchObject({ changed: true });
    log.pass(1_000);
    expect(add(['11.0.0.1'])).toMatchObject({ changed: true });
    expect(state.blocks.size).toBe(BLOCKS_MAX_COUNT - BLOCK_BATCH_MAX_COUNT + 2);
  });

  it('keeps the other rows of the audit trail however many blocks follow', () => {
    const { add, state } = setUp();
    const before = readAudit(state);
    for (let at = 0; at < AUDIT_MAX_COUNT + 5; at++) add([nth(at)]);
    expect(readAudit(state).slice(AUDIT_MAX_COUNT)).toEqual(before);
  });

  it('lists each live block once, newest first, even if the last one of a page is lifted', () => {
    const { log, add, state } = setUp();
    add(['10.0.0.3', '10.0.0.0/24', '10.0.1.1']);
    add(['10.0.0.9'], 1_000);
    log.pass(1_000);
    add(['2001:db8::1']);
    const page = (after?: string, within?: string) =>
      pageOfBlocks(state, log.nowMs, { limit: 2, after, overlapping: parseNetwork(within ?? '') ?? undefined });
    const first = page();
    expect(first).toMatchObject({ totalCount: 4, items: [{ address: '2001:db8::1' }, { address: '10.0.0.0/24' }] });
    expect(page(undefined, '10.0.0.3').items).toMatchObject([{ address: '10.0.0.0/24' }, { address: '10.0.0.3' }]);
    log.run({ type: 'block.lift', addresses: ['10.0.0.0/24'] });
    expect(page(first.next!)).toMatchObject({ next: null, items: [{ address: '10.0.0.3' }, { address: '10.0.1.1' }] });
  });
});

describe('the checks of a block', () => {
  const routes = [{ pool: 'api' }];
  const proxyProtocol = { accept: true, trusted: ['10.2.0.1'] };
  const document = {
    ...sampleDocument(1),
    listeners: [
      { name: 'web', port: 81, protocol: 'http', trustedProxies: ['10.1.0.0/24'], proxyProtocol, routes },
      { name: 'fast', port: 80, protocol: 'tcp', engine: 'kernel', routes },
    ],
    steering: { addresses: [{ name: 'vip', address: '10.3.0.1/24' }] },
  };

  it('demands force for trusted proxies and very wide networks, and for nothing else', () => {
    const { state } = setUp(document);
    for (const text of ['10.1.0.7', '10.1.0.0/16', '::ffff:10.2.0.1', '12.0.0.0/15', '2001:db8::/31'])
      expect(() => refuseRisky(state, parseNetworks([text])), text).toThrow('would lock out many clients');
    expect(() => refuseRisky(state, parseNetworks(['10.1.1.7', '12.0.0.0/16', '2001:db8::/32']))).not.toThrow();
  });

  it('warns about the nodes in a network and about listeners of the kernel engine', () => {
    const { state } = setUp(document);
    expect(blockWarnings(state, parseNetworks(['10.3.0.0/24']), new NodeAddresses().list(state))).toEqual([
      'addresses of nodes stay allowed: 10.3.0.1',
      'blocks do not apply to the listeners of the kernel engine: fast',
    ]);
  });

  it('exempts the addresses that another member announces', () => {
    const { log, state } = setUp();
    const addresses = { raft: '10.4.0.2:7500', api: '[2001:db8:0::2]:7400', publicAddresses: ['10.5.0.2'] };
    log.run({
      type: 'member.announce',
      id: 'n2',
      replica: 'n2#1',
      version: '0',
      featureLevel: FEATURE_LEVEL,
      ...addresses,
    });
    const owners = new NodeAddresses().list(state);
    expect(['10.4.0.2', '2001:db8::2', '10.5.0.2'].map((ip) => owners.get(ip))).toEqual(Array(3).fill('node n2'));
  });
});
