/**
 * Conformance tests for every `Store`, independent of the test runner. `open` returns a new client of the same
 * database. Each case uses its own keys.
 */
import assert from 'node:assert/strict';
import type { Store, Stored } from '../port.ts';

export interface NamedCase {
  readonly name: string;
  readonly run: (open: () => Promise<Store>) => Promise<void>;
}

const bytes = (text: string): Uint8Array => Buffer.from(text);
const text = (stored: { readonly value: Uint8Array } | null): string | null =>
  stored === null ? null : Buffer.from(stored.value).toString();

export const storeCases: readonly NamedCase[] = [
  {
    name: 'returns null for a missing key, and the latest value otherwise',
    run: async (open) => {
      const store = await open();
      assert.equal(await store.get('a/none'), null);
      await store.put({ key: 'a/one', value: bytes('1') });
      await store.put({ key: 'a/one', value: bytes('2') });
      const other = await open();
      assert.equal(text(await other.get('a/one')), '2');
    },
  },
  {
    name: 'stores empty values and binary values of the maximum size',
    run: async (open) => {
      const store = await open();
      const large = Buffer.alloc(store.valueMaxBytes, 0);
      for (let at = 0; at < large.length; at++) large[at] = (at * 31) & 255;
      await store.put({ key: 'b/large', value: large });
      await store.put({ key: 'b/none', value: new Uint8Array(0) });
      assert.ok(large.equals((await store.get('b/large'))?.value ?? new Uint8Array(0)));
      assert.equal((await store.get('b/none'))?.value.length, 0);
      // A replacement must also work if `first` has a value of the maximum size.
      assert.notEqual(
        await store.replace({ key: 'b/new', value: large, version: null, first: [{ key: 'b/first', value: large }] }),
        null,
      );
      assert.equal((await store.get('b/first'))?.value.length, large.length);
    },
  },
  {
    name: 'replaces a value only if its version matches, and returns the new version',
    run: async (open) => {
      const [store, other] = [await open(), await open()];
      const created = await store.replace({ key: 'c/tail', value: bytes('1'), version: null });
      assert.ok(created !== null);
      assert.equal(await other.replace({ key: 'c/tail', value: bytes('x'), version: null }), null);
      assert.equal((await other.get('c/tail'))?.version, created);
      const first = [{ key: 'c/log/1', value: bytes('1') }];
      const next = await other.replace({ key: 'c/tail', value: bytes('2'), version: created, first });
      assert.ok(next !== null && next > created);
      assert.equal(await store.replace({ key: 'c/tail', value: bytes('x'), version: created }), null);
      assert.equal(text(await store.get('c/tail')), '2');
      assert.equal(text(await store.get('c/log/1')), '1');
    },
  },
  {
    name: 'lets exactly one of several concurrent replacements succeed',
    run: async (open) => {
      const clients = await Promise.all([open(), open(), open(), open()]);
      let version = (await clients[0]?.replace({ key: 'd/tail', value: bytes('start'), version: null })) ?? null;
      for (let round = 0; round < 10; round++) {
        const before: number | null = version;
        const results = await Promise.all(
          clients.map((client, at) =>
            client.replace({ key: 'd/tail', value: bytes(`${round}:${at}`), version: before }),
          ),
        );
        const winners = results.flatMap((result, at) => (result === null ? [] : [{ result, at }]));
        assert.equal(winners.length, 1, `round ${round}`);
        const [winner] = winners as [{ result: number; at: number }];
        const found = await clients[3]?.get('d/tail');
        assert.equal(text(found ?? null), `${round}:${winner.at}`);
        assert.equal(found?.version, winner.result);
        version = winner.result;
      }
    },
  },
  {
    name: 'lists a large key range in order and removes part of it',
    run: async (open) => {
      const store = await open();
      const value = Buffer.alloc(Math.min(store.valueMaxBytes, 300_000), 7);
      const keys = Array.from({ length: 30 }, (_, i) => `e/log/${String(i * 3).padStart(16, '0')}`);
      // One at a time, so that no request times out behind the others on a busy machine. Reversed, to test the order.
      for (const key of keys.toReversed()) await store.put({ key, value });
      await store.put({ key: 'e/lot', value: bytes('not in it') });
      const found: string[] = [];
      for (let from = 'e/log/'; ; ) {
        const pairs = await store.list({ from, to: 'e/log0' });
        const last = pairs.at(-1);
        if (last === undefined) break;
        for (const pair of pairs) assert.equal(pair.value.length, value.length);
        found.push(...pairs.map((pair) => pair.key));
        from = `${last.key}\0`;
      }
      assert.deepEqual(found, keys);
      await store.remove({ from: 'e/log/', to: keys[29] as string });
      assert.deepEqual(
        (await store.list({ from: 'e/', to: 'e0' })).map(({ key }) => key),
        [keys[29], 'e/lot'],
      );
      await store.remove({ from: 'e/nothing', to: 'e/nothing0' });
    },
  },
  {
    name: 'notifies watchers of changes and always delivers the latest value',
    run: async (open) => {
      const [store, other] = [await open(), await open()];
      const version = await store.replace({ key: 'f/tail', value: bytes('0'), version: null });
      const abort = new AbortController();
      const seen: Stored[] = [];
      const following = (async () => {
        for await (const stored of other.watch('f/tail', version, abort.signal)) {
          seen.push(stored);
          if (text(stored) === '20') return;
        }
      })();
      let last = version;
      for (let i = 1; i <= 20; i++)
        last = await store.replace({ key: 'f/tail', value: bytes(String(i)), version: last });
      await following;
      assert.equal(seen.at(-1)?.version, last);
      assert.ok(seen.every(({ version: at }, i) => i === 0 || at > (seen[i - 1] as Stored).version));
      assert.ok(!seen.some((stored) => text(stored) === '0'));

      // A watch also reports a change from before it started, and the creation of a key.
      for await (const stored of other.watch('f/tail', version, abort.signal)) {
        assert.equal(text(stored), '20');
        break;
      }
      const late = (async () => {
        for await (const stored of other.watch('f/late', null, abort.signal)) return text(stored);
        return null;
      })();
      await store.put({ key: 'f/late', value: bytes('here') });
      assert.equal(await late, 'here');

      const idle = (async () => {
        for await (const stored of other.watch('f/tail', last, abort.signal)) return text(stored);
        return 'ended';
      })();
      setTimeout(() => abort.abort(), 50);
      assert.equal(await idle, 'ended');
    },
  },
];
