/**
 * Adds what feature level 6 introduced to a cluster that has a `Level5State`: files, a Unix socket, a streaming plug-in,
 * the new fields, a shared secret for TLS tickets, guards, and an unfinished rotation of the encryption key.
 */
// oxlint-disable vitest/no-standalone-expect -- the rule does not recognize methods as helpers of tests
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { expect } from 'vitest';
import { FatalError, waitFor } from '@flotilla/shared/testing';
import type { Cluster, ClusterNode } from './cluster.ts';
import { HOST, POLL, securePort, send } from './level-5-state.ts';
import { flotilla } from './process.ts';

/** The guards of this fixture last longer than any test, so that they are still active during the upgrade. */
const GUARD_MS = 1_800_000;

export class Level6State {
  readonly #directory = mkdtempSync(join(tmpdir(), 'flotilla-level-6-'));
  readonly #socketPath = join(this.#directory, 'backend.sock');
  readonly #backend = createServer((_request, response) => response.end('socket'));
  #session: Buffer | undefined;
  #guards: unknown[] = [];
  #activeRevisions: number[] = [];

  /** Returns the environment of a node. It gets a key file of its own, which the rotation rewrites. */
  envOf(id: string, directory: string): Record<string, string> {
    const keyFile = join(directory, `${id}.key`);
    writeFileSync(keyFile, `${Buffer.alloc(32, 7).toString('base64')}\n`, { mode: 0o600 });
    return { FLOTILLA_KEY_FILE: keyFile, FLOTILLA_FILE_ROOTS: this.#directory, FLOTILLA_SOCKET_DIRS: this.#directory };
  }

  close(): void {
    this.#backend.close().closeAllConnections();
    rmSync(this.#directory, { recursive: true, force: true });
  }

  /** `code` is the checkout of the release, whose command line begins the rotation. */
  async populate(cluster: Cluster, code: string): Promise<void> {
    await once(this.#backend.listen(this.#socketPath), 'listening');
    writeFileSync(join(this.#directory, 'index.html'), 'file');
    const node = await cluster.leader();
    await this.#configure(node);
    const guarded = `pools/socket?confirmWithinMs=${GUARD_MS}`;
    await write(node, 'POST', `guards/${await write(node, 'PATCH', guarded, { algorithm: 'maglev' })}/abort`);
    this.#activeRevisions = [
      await write(node, 'PATCH', `pools/blue/backends/s1?confirmWithinMs=${GUARD_MS}`, { tags: { guarded: 'yes' } }),
      await write(node, 'POST', `shifts?guardMs=${GUARD_MS}`, { from: 'blue', to: 'green', steps: [10, 100] }),
    ];
    this.#guards = await guardsOf(node);
    expect(this.#guards).toMatchObject([{ status: 'watching' }, { status: 'unconfirmed' }, { status: 'undone' }]);
    const prepared = await flotilla(['rotate', 'key', '--prepare', '--server', node.api], { code });
    expect(prepared.code, prepared.stderr).toBe(0);
    const isServed = async (): Promise<boolean> => {
      this.#session = (await handshake(cluster.nodes.at(-1)!)).session;
      for (const each of cluster.nodes) await this.expectServed(each);
      return true;
    };
    await waitFor('the routes and the secret for tickets', isServed, POLL);
  }

  async expectServed(node: ClusterNode): Promise<void> {
    const responses = await Promise.all(['/file', '/socket?a=1', '/streamed'].map((path) => send(node, path)));
    expect(responses.map(({ body }) => body)).toEqual(['file', 'socket', 'streamed']);
    expect((await handshake(node, this.#session)).isResumed, `${node.id} resumes the TLS session`).toBe(true);
    expect(await guardsOf(node)).toMatchObject(this.#guards);
  }

  /** Undoes the guarded changes of the release, and completes its rotation with the key that it prepared. */
  async expectFinishable(cluster: Cluster): Promise<void> {
    const node = cluster.node('n1');
    for (const revision of this.#activeRevisions) await write(node, 'POST', `guards/${revision}/abort`);
    expect((await node.call('GET', '/v1/pools/blue/backends/s1')).body.tags).toEqual({});
    expect(JSON.stringify((await node.call('GET', '/v1/listeners/shop')).body)).not.toContain('green');
    const keys = (): string[] => readFileSync(join(cluster.directory, 'n1.key'), 'utf8').match(/[\w+/]{43}=/g) ?? [];
    const [, prepared] = keys();
    const rotated = await flotilla(['rotate', 'key', '--server', node.api]);
    expect(rotated.code, rotated.stderr).toBe(0);
    expect(keys()).toEqual([prepared]);
  }

  async #configure(node: ClusterNode): Promise<void> {
    const pool = { health: { protocol: 'none' }, backends: [{ id: 's1', address: `unix:${this.#socketPath}` }] };
    for (const name of ['socket', 'blue', 'green']) await write(node, 'PUT', `pools/${name}`, pool);
    await write(node, 'PATCH', 'pools/database', { upstream: { rotateAddresses: true } });
    await write(node, 'PATCH', 'pools/names/backends/x1', { healthPort: 9 });
    await write(node, 'PATCH', 'listeners/names', { udp: { responses: 1 } });
    await write(node, 'PATCH', 'listeners/database', { timeouts: { queueMs: 1_000 } });
    const buffering = { request: true, response: true };
    await write(node, 'PATCH', 'listeners/shop', {
      maxHeaderBytes: 65_536,
      timeouts: { uploadMs: 30_000 },
      routes: [
        { name: 'files', match: { path: '/file' }, files: { root: this.#directory, fallback: '/index.html' } },
        { match: { path: '/socket', queryStringRegex: ['^a=1$'] }, pool: 'socket', buffering },
        { match: { path: '/streamed' }, pool: 'socket', filters: [{ type: 'plugin', name: 'streamed-body' }] },
        { match: { path: '/shifted' }, pool: 'blue' },
        ...(await node.call('GET', '/v1/listeners/shop')).body.routes,
      ],
    });
  }
}

/** Returns the revision in the response. The request is repeated if an election interrupts it. */
export function write({ call }: ClusterNode, method: string, path: string, body: object = {}): Promise<number> {
  const headers = { 'idempotency-key': crypto.randomUUID() };
  return waitFor(`${method} ${path}`, async () => {
    const response = await call(method, `/v1/${path}`, { body, headers });
    if (response.status === 422) throw new FatalError(JSON.stringify(response.body));
    if (response.status !== 200) throw new Error(JSON.stringify(response.body));
    return response.body.revision as number;
  });
}

/** Returns the guards without their countdowns. */
async function guardsOf({ call }: ClusterNode): Promise<unknown[]> {
  const items: object[] = await waitFor('the guards', async () => (await call('GET', '/v1/guards')).body.items);
  return items.map((guard) => ({ ...guard, watchLeftMs: null, confirmLeftMs: null }));
}

/** Also sends a request, because a guard counts connections without one as failures. */
async function handshake(node: ClusterNode, session?: Buffer) {
  const socket = connect(securePort(node), '127.0.0.1', { servername: HOST, rejectUnauthorized: false, session });
  const tickets: Buffer[] = [];
  socket.on('session', (ticket) => tickets.push(ticket));
  await once(socket, 'secureConnect');
  const isResumed = socket.isSessionReused();
  socket.write(`GET /file HTTP/1.1\r\nHost: ${HOST}\r\nConnection: close\r\n\r\n`);
  await once(socket.resume(), 'close');
  return { isResumed, session: tickets[0] };
}
