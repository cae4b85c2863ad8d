/**
 * Tests calls between nodes that have different tokens, as during a token rotation. The first node checks the client's
 * token, and its peers trust its signature. Forged or malformed signatures grant no access.
 */
import { waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type TestRequest, TestCluster, type TestNode, testToken } from '../testing/index.ts';
import { LOGIN_FAILURES_MAX } from '../limits.ts';
import type { ApiToken } from '../ports.ts';
import { CALL_FIELD, NodeIdentity } from './node-identity.ts';

const PREVIOUS = [testToken('admin', 'previous', 'ann'), testToken('operator', 'orion')];
const NEXT = [testToken('admin', 'next', 'ann')];
const POOL = { name: 'api', backends: [{ id: 'b1', address: '127.0.0.1:9' }] };

let cluster: TestCluster;
let first: TestNode;
let others: TestNode[];

const withToken = (node: TestNode, token: string, path: string, options: TestRequest = {}) =>
  node.request(path, { ...options, headers: { authorization: `Bearer ${token}`, ...options.headers } });
const renew = (node: TestNode, tokens: readonly ApiToken[]): void => node.handle?.renew({ ...node.settings, tokens });

beforeAll(async () => {
  cluster = new TestCluster({ tokens: PREVIOUS });
  [first, ...others] = (await cluster.start(3)) as [TestNode, TestNode, TestNode];
  await Promise.all(cluster.nodes.map((node) => node.whenReady()));
  // Nodes announce their keys after the feature level has risen. Until then, they forward the client's token.
  for (const node of cluster.nodes)
    await waitFor('the keys of all nodes', async () => {
      const { members } = (await withToken(node, 'previous', '/v1/backup')).body.tables;
      return members.filter(([, row]: [string, { callKey?: string }]) => row.callKey).length === 3;
    });
  await waitFor('the nodes to know one another', async () => {
    const responses = await Promise.all(
      cluster.nodes.flatMap((node) =>
        ['n1', 'n2', 'n3'].map((id) => withToken(node, 'previous', `/v1/members/${id}/status`)),
      ),
    );
    return responses.every(({ status }) => status === 200);
  });
});
afterAll(() => cluster.close());

describe('calls for a client whose token the peers do not know', () => {
  it('reaches peers for writes, status requests and leadership transfers during a token rotation', async () => {
    renew(first, NEXT);
    expect((await withToken(first, 'next', '/v1/pools/api', { method: 'PUT', body: POOL })).status).toBe(200);
    // More writes than the limit of failed logins. With `wait=all`, a peer that refuses the call makes the write fail.
    for (let weight = 1; weight <= LOGIN_FAILURES_MAX + 5; weight += 1) {
      const write = { method: 'PATCH', body: { weight } };
      const { status, text } = await withToken(first, 'next', '/v1/pools/api/backends/b1?wait=all', write);
      expect(status, text).toBe(200);
    }
    expect((await withToken(first, 'next', '/v1/members/n2/status')).body.node.id).toBe('n2');
    for (const to of ['n2', 'n3', 'n1']) {
      const moved = await withToken(first, 'next', '/v1/leader/transfer', { method: 'POST', body: { to } });
      expect([moved.status, moved.body.id], moved.text).toEqual([200, to]);
    }
    for (const other of others) expect((await withToken(other, 'previous', '/v1/status')).status).toBe(200);
  });

  it('grants a forwarded call no more than the role of the client', async () => {
    const [second] = others as [TestNode];
    renew(first, [testToken('viewer', 'vega')]);
    const stop = await withToken(first, 'vega', '/v1/members/n2/stop?force=true', { method: 'POST' });
    expect([stop.status, second.ended]).toEqual([403, null]);
    renew(first, NEXT);
  });
});

describe('calls that no member has signed', () => {
  it('rejects forged and malformed signatures without locking out the client address', async () => {
    const [second] = others as [TestNode];
    const request = { method: 'GET', path: '/v1/status' };
    const state = { members: new Map(), meta: { logTimeMs: Date.now() } };
    const nonMember = { nodeId: 'n1', state, raft: { clusterId: 'guessed' } };
    const forged = new NodeIdentity(() => nonMember as never).sign('n2', request, {
      role: 'admin',
      actor: 'admin@ann',
    });
    for (const field of [forged ?? '', '', '.', 'x.y', `${Buffer.from('null').toString('base64url')}.AAAA`, 'é']) {
      for (let at = 0; at <= LOGIN_FAILURES_MAX; at += 1) {
        const { status } = await second.request(request.path, { headers: { [CALL_FIELD]: field } });
        expect(status).toBe(401);
      }
    }
    expect((await withToken(second, 'previous', '/v1/status')).status).toBe(200);
  });
});
