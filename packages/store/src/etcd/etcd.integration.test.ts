/**
 * Runs the store test suite and failure scenarios against a real three-member etcd cluster. Needs `etcd` and `openssl`.
 */
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import type { AddressInfo, Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { waitFor } from '@flotilla/shared/testing';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { Store, StoreError, Stored } from '../port.ts';
import { EtcdCluster } from '../testing/etcd-cluster.ts';
import { storeCases } from '../testing/store-suite.ts';
import { openEtcd } from './open.ts';
import type { EtcdOptions } from './options.ts';

const PREFIX = '/test/';
const QUOTA_BYTES = 48 * 1_024 * 1_024;
const HTTP2_SETTINGS_FRAME = Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0]);
const bytes = (text: string): Uint8Array => Buffer.from(text);
const text = (stored: Stored | null | undefined): string => Buffer.from(stored?.value ?? []).toString();
const base64 = (value: string): string => Buffer.from(value).toString('base64');
const failure = (promise: Promise<unknown>): Promise<StoreError> =>
  promise.then(
    () => expect.unreachable('expected the call to fail'),
    (error: StoreError) => error,
  );

/**
 * Retries on timeouts, because etcd hashes passwords slowly and a busy machine may not finish authenticating in time.
 */
const authError = (store: Store): Promise<StoreError> =>
  waitFor('a response of etcd', async () => {
    const error = await failure(store.get('auth'));
    return error.kind === 'unreachable' ? null : error;
  });

const hasEtcd = spawnSync('etcd', ['--version']).status === 0;

describe.skipIf(!hasEtcd)('etcd', () => {
  const cluster = new EtcdCluster(['--quota-backend-bytes', String(QUOTA_BYTES)]);
  const opened: Store[] = [];

  beforeAll(() => cluster.start());
  afterEach(async () => {
    for (const store of opened.splice(0)) await store.close();
  });
  afterAll(() => cluster.stop());

  interface OpenOptions extends Partial<EtcdOptions> {
    /** The index of the member to try first. */
    readonly first?: number;
    readonly host?: string;
  }

  async function open({ first = 0, host = '127.0.0.1', ...options }: OpenOptions = {}): Promise<Store> {
    const members = [...cluster.members.slice(first), ...cluster.members.slice(0, first)];
    const { tls = null } = options;
    const own = members.map(({ port, tlsPort }) => ({ host, port: tls === null ? port : tlsPort }));
    const store = await openEtcd({ endpoints: own, prefix: PREFIX, tls, user: null, ...options });
    opened.push(store);
    return store;
  }

  it.each(storeCases)('$name', ({ run }) => run(() => open({ host: 'localhost' })));

  it('stores every acknowledged write exactly once when the etcd leader dies', async () => {
    const first = await cluster.leader();
    const writers = await Promise.all([0, 1, 2, 3].map(() => open({ first })));
    const acknowledged: string[] = [];
    const errorKinds = new Set(['unreachable']);
    let isOver = false;
    /**
     * Appends as the log does: after an indeterminate write, it reads the value to see whether the write took effect.
     */
    const append = async (store: Store, entry: string): Promise<void> => {
      for (;;) {
        try {
          const tail = await store.get('tail');
          const entries = text(tail).split(' ');
          if (entries.includes(entry)) break;
          const value = bytes([...entries, entry].join(' '));
          if ((await store.replace({ key: 'tail', value, version: tail?.version ?? null })) !== null) break;
        } catch (error) {
          errorKinds.add((error as StoreError).kind);
        }
      }
      acknowledged.push(entry);
    };
    const writing = writers.map(async (store, writer) => {
      for (let count = 0; !isOver; count++) await append(store, `${writer}:${count}`);
    });
    await waitFor('some writes', () => acknowledged.length > 50);
    await cluster.kill(first);
    const before = acknowledged.length;
    await waitFor('writes with another leader', () => acknowledged.length > before + 50);
    cluster.restart(first);
    isOver = true;
    await Promise.all(writing);
    const stored = text(await writers[0]!.get('tail'))
      .trim()
      .split(' ');
    expect(stored.toSorted()).toEqual(acknowledged.toSorted());
    expect([...errorKinds]).toEqual(['unreachable']);
    await cluster.isReady();
  });

  it('moves writes and watches to another member when one hangs', async () => {
    const first = await cluster.leader();
    const store = await open({ first });
    const follower = await open({ first });
    await store.put({ key: 'hang', value: bytes('before') });
    const abort = new AbortController();
    const seen: string[] = [];
    const following = (async () => {
      for await (const stored of follower.watch('hang', null, abort.signal)) seen.push(text(stored));
    })();
    await waitFor('the value', () => seen.includes('before'));
    const { process } = cluster.members[first]!;
    process.kill('SIGSTOP');
    try {
      await waitFor('a write', () => store.put({ key: 'hang', value: bytes('after') }).then(() => true));
      await waitFor('the change', () => seen.includes('after'), { timeoutMs: 10_000 });
    } finally {
      process.kill('SIGCONT');
      abort.abort();
    }
    await following;
    await cluster.isReady();
  });

  /** Listens on a new port until the test has finished. */
  async function listen(onConnection: (socket: Socket) => void): Promise<{ host: string; port: number }> {
    const server = createServer((socket) => {
      onTestFinished(() => void socket.destroy());
      onConnection(socket.on('error', () => undefined));
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void server.close());
    return { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
  }

  /** Relays a connection to a member, whose responses wait for `gate`. */
  function relay(socket: Socket, port: number, gate: () => Promise<unknown>): void {
    const member = connect(port, '127.0.0.1').on('error', () => socket.destroy());
    socket.on('close', () => member.destroy()).pipe(member);
    member.on('data', (data) => void gate().then(() => socket.write(data)));
  }

  it('waits for an etcd cluster that takes longer than a second to respond', async () => {
    const slowed = cluster.members.map(({ port }) => listen((socket) => relay(socket, port, () => sleep(1_200))));
    const store = await open({ endpoints: await Promise.all(slowed) });
    await store.put({ key: 'slow', value: bytes('1') });
    expect(await store.replace({ key: 'slow/new', value: bytes('1'), version: null })).toBeGreaterThan(0);
  });

  it('authenticates with another member if the first one hangs', async () => {
    const hung = await listen((socket) => socket.write(HTTP2_SETTINGS_FRAME));
    const others = cluster.members.slice(1).map(({ port }) => ({ host: '127.0.0.1', port }));
    const store = await open({ endpoints: [hung, ...others], user: { name: 'any', password: 'any' } });
    await waitFor('a read', async () => (await store.get('hung/login')) === null);
  });

  it('sends the next request to the member that responded late, not to one that hangs', async () => {
    const hungMemberWasTried = Promise.withResolvers<void>();
    let gate: Promise<unknown> = Promise.resolve();
    const requests: string[] = [];
    const endpoints = await Promise.all(
      ['slow', 'hung'].map((name) =>
        listen((socket) => {
          socket.on('data', (data) => {
            if (data.includes('late/first') && name === 'hung') hungMemberWasTried.resolve();
            if (data.includes('late/second')) requests.push(name);
          });
          if (name === 'slow') relay(socket, cluster.members[0]!.port, () => gate);
          else socket.write(HTTP2_SETTINGS_FRAME);
        }),
      ),
    );
    const store = await open({ endpoints });
    await store.get('late/connect');
    gate = hungMemberWasTried.promise;
    await store.get('late/first');
    await store.get('late/second');
    expect(requests[0]).toBe('slow');
  });

  it('reports a request on a closed connection as unreachable', async () => {
    const store = await open();
    await store.close();
    expect(await failure(store.get('closed'))).toMatchObject({ kind: 'unreachable' });
  });

  it.each([
    { keepsHistory: undefined, compactsByDefault: false, compacts: false },
    { keepsHistory: undefined, compactsByDefault: true, compacts: true },
    { keepsHistory: false, compactsByDefault: false, compacts: true },
    { keepsHistory: true, compactsByDefault: true, compacts: false },
  ])('compacts the history or warns that it grows: %o', async ({ keepsHistory, compactsByDefault, compacts }) => {
    const store = await open(keepsHistory === undefined ? {} : { keepsHistory });
    const warnings = [];
    for (const hours of [0, 0.5, 23, 24, 24.5]) {
      await store.put({ key: 'history', value: bytes(`${hours}`) });
      warnings.push(await store.tidy?.({ isLeader: true, compactsByDefault, nowMs: hours * 3_600_000 }));
    }
    expect(warnings.slice(0, 3), 'before a periodic compaction is due').toEqual([null, null, null]);
    expect(warnings.at(-1) ?? 'none').toContain(compacts ? 'none' : '--auto-compaction-retention');
  });

  it('continues a watch after its revision has been compacted', async () => {
    const store = await open();
    await store.put({ key: 'compact', value: bytes('0') });
    const seen: string[] = [];
    for await (const stored of store.watch('compact', null, new AbortController().signal)) {
      seen.push(text(stored));
      if (seen.length > 1) break;
      // Compact the new revisions while the reader is paused.
      for (const value of ['1', '2', '3']) await store.put({ key: 'compact', value: bytes(value) });
      const last = await store.get('compact');
      await cluster.control('kv/compaction', { revision: last?.version, physical: true });
    }
    expect(seen).toEqual(['0', '3']);
  });

  it('reports that etcd is full, and resumes writing when space is freed', async () => {
    const store = await open();
    const value = new Uint8Array(store.valueMaxBytes);
    const errors: StoreError[] = [];
    // These writes can keep etcd too busy to respond in time.
    const read = (key: string) => waitFor(`a response for ${key}`, async () => ({ stored: await store.get(key) }));
    /**
     * Write concurrently: etcd checks its quota before and after a write, and a write that fails the second check takes
     * effect.
     */
    for (let round = 0; errors.length === 0; round++) {
      const keys = Array.from({ length: 16 }, (_, at) => `space/${round * 16 + at}`);
      const write = async (key: string): Promise<void> => {
        const error = await store.replace({ key, value, version: null }).then(
          () => null,
          (thrown: StoreError) => thrown,
        );
        // On a busy machine a member can time out, and the outcome of the write is then unknown.
        if (error?.kind === 'unreachable') return;
        if (error !== null) errors.push(error);
        expect((await read(key)).stored === null, 'a rejected write must not take effect').toBe(error !== null);
      };
      await Promise.all(keys.map(write));
    }
    for (const error of errors) expect(error).toMatchObject({ kind: 'full' });
    expect(errors[0]?.message).toContain('etcdctl alarm disarm');
    expect((await read('space/0')).stored?.value.length).toBe(value.length);
    await waitFor('the removal', () => store.remove({ from: 'space/', to: 'space0' }).then(() => true));
    const { header } = (await cluster.control('kv/range', { key: base64('x') })) as { header: { revision: string } };
    await cluster.control('kv/compaction', { revision: header.revision, physical: true });
    for (const at of cluster.members.keys()) await cluster.control('maintenance/defragment', {}, { at });
    // Each member raises its own alarm, and some are late.
    await waitFor('a write', async () => {
      const { alarms = [] } = (await cluster.control('maintenance/alarm', { action: 'GET' })) as { alarms?: object[] };
      for (const alarm of alarms) await cluster.control('maintenance/alarm', { action: 'DEACTIVATE', ...alarm });
      await store.put({ key: 'space/0', value });
      return alarms.length === 0;
    });
  });

  it('fails without a quorum, names every member, and recovers by itself', async () => {
    const store = await open();
    await store.put({ key: 'quorum', value: bytes('1') });
    await Promise.all([cluster.kill(0), cluster.kill(1)]);
    const error = await failure(store.put({ key: 'quorum', value: bytes('2') }));
    expect(error.kind).toBe('unreachable');
    for (const { port } of cluster.members) expect(error.message).toContain(`127.0.0.1:${port}`);
    cluster.restart(0);
    cluster.restart(1);
    await waitFor('a write', () => store.put({ key: 'quorum', value: bytes('3') }).then(() => true));
    await cluster.isReady();
  });

  it('authenticates by password and by certificate, and reports missing permissions', async () => {
    const web = { name: 'web', password: 'secret-of-web' };
    const guest = { name: 'guest', password: 'secret-of-guest' };
    const root = { name: 'root', password: 'secret-of-root' };
    await cluster.control('auth/user/add', root);
    await cluster.control('auth/user/grant', { user: 'root', role: 'root' });
    await cluster.control('auth/role/add', { name: 'flotilla' });
    const span = { key: base64(PREFIX), range_end: base64('/test0') };
    await cluster.control('auth/role/grant', { name: 'flotilla', perm: { permType: 'READWRITE', ...span } });
    for (const user of [web, guest]) await cluster.control('auth/user/add', user);
    await cluster.control('auth/user/grant', { user: 'web', role: 'flotilla' });
    const early = await open({ user: web });
    await early.put({ key: 'auth', value: bytes('0') });
    await cluster.control('auth/enable');
    const rootToken = async () => (await cluster.control('auth/authenticate', root))['token'] as string;
    onTestFinished(async () => {
      await cluster.control('auth/disable', {}, { token: await rootToken() });
      await cluster.isReady();
    });

    // Authentication was enabled while the client was connected. A restart and a password change then invalidate its
    // token.
    await early.put({ key: 'auth', value: bytes('1') });
    await cluster.kill(0);
    cluster.restart(0);
    await cluster.isReady();
    await early.put({ key: 'auth', value: bytes('1') });
    await cluster.control('auth/user/changepw', web, { token: await rootToken() });
    await early.put({ key: 'auth', value: bytes('2') });
    const again = await open({ user: web });
    let seen = '';
    for await (const stored of again.watch('auth', null, new AbortController().signal)) {
      seen = text(stored);
      break;
    }
    expect(seen).toBe('2');

    const byCertificate = await open({ tls: cluster.issueCertificate('web') });
    await byCertificate.put({ key: 'auth', value: bytes('3') });
    expect(text(await early.get('auth'))).toBe('3');

    const endpoints = cluster.members.map(({ tlsPort }) => ({ host: '127.0.0.1', port: tlsPort }));
    const withCertificate = (name: string) => ({
      endpoints,
      prefix: PREFIX,
      tls: cluster.issueCertificate(name),
      user: null,
    });
    const renewed = await openEtcd(withCertificate('guest'));
    opened.push(renewed);
    expect(await authError(renewed)).toMatchObject({ kind: 'refused' });
    renewed.renew(withCertificate('web'));
    expect(text(await renewed.get('auth')), 'with the renewed certificate').toBe('3');

    const errors = [
      await authError(await open({ user: guest })),
      await authError(await open({ tls: cluster.issueCertificate('guest'), host: 'localhost' })),
      await authError(await open({ user: { ...web, password: 'secret-that-is-wrong' } })),
      await authError(await open()),
    ];
    expect(errors[0]?.message).toContain('etcdctl role grant-permission ROLE readwrite --prefix=true "/test/"');
    const keyPem = 'secret that is no key';
    errors.push(await failure(open({ tls: { ...cluster.issueCertificate('web'), keyPem } })));
    for (const { kind, message, cause } of errors) {
      expect(kind).toBe('refused');
      expect(`${message} ${JSON.stringify(cause)}`).not.toContain('secret');
    }
  });
});
