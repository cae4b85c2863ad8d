/** A cluster with an admin's token, and helpers that create tokens and call the API with them. */
import { expect } from 'vitest';
import { TestCluster, type TestNode, testToken } from '../../../testing/index.ts';

export const ADMIN = 'token-of-the-admin';

export const callAs = (node: TestNode, token: string) => (method: string, path: string, body?: unknown) =>
  node.request(path, { method, body, headers: { authorization: `Bearer ${token}` } });

export type Call = ReturnType<typeof callAs>;

export async function must(response: ReturnType<Call>) {
  const { status, text, body } = await response;
  expect(status, text).toBe(200);
  return body;
}

export async function startSecured(count: number): Promise<{ cluster: TestCluster; nodes: TestNode[] }> {
  const cluster = new TestCluster({ tokens: [testToken('admin', ADMIN)] });
  const nodes = await cluster.start(count);
  for (const node of nodes) {
    await node.whenReady();
  }
  return { cluster, nodes };
}

export const createToken = async (node: TestNode, body: object): Promise<string> =>
  (await must(callAs(node, ADMIN)('POST', '/v1/tokens', body))).token;
