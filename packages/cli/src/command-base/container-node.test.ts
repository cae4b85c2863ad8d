/** Tests how a command finds the node of its container. */
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { findContainerNode } from './container-node.ts';

const NODE = ['node', '--single-threaded-gc', join(import.meta.dirname, '../main.ts'), 'node'];

it('uses the address and the plain admin tokens of the node, and prefers its flags', () => {
  const environment = {
    FLOTILLA_API_LISTEN: '0.0.0.0:7400',
    FLOTILLA_API_TOKENS: 'viewer:look, admin:sha256:00,admin@ci:secret,admin:other',
  };
  const { server, tokens } = findContainerNode(NODE, environment)!;
  expect([server.href, tokens()]).toEqual(['http://127.0.0.1:7400/', ['secret', 'other']]);
  expect(findContainerNode([...NODE, '--api-listen=[::]:81'], environment)?.server.href).toBe('http://[::1]:81/');
});

it('uses TLS and the CA in the data directory if the node derives it from the secret', () => {
  const environment = { FLOTILLA_DATA_DIR: '/data', FLOTILLA_TLS_FROM_SECRET: 'false' };
  expect(findContainerNode(NODE, environment)?.server.protocol).toBe('http:');
  const { server, caFile } = findContainerNode([...NODE, '--tls-from-secret'], environment)!;
  expect([server.protocol, caFile]).toEqual(['https:', '/data/api-ca.pem']);
});

it('finds no node if the first process is another command or another program', () => {
  expect(findContainerNode([...NODE.slice(0, -1), 'backend'], {})).toBeNull();
  expect(findContainerNode(['node', 'server.js'], {})).toBeNull();
});
