/** Tests the detection of settings that belong to another machine. */
import type { NetworkInterfaceInfo } from 'node:os';
import { expect, it } from 'vitest';
import { foreignAddressProblem } from './foreign-address.ts';

const INTERFACES = { eth0: [{ address: '10.0.0.1' }, { address: 'fd00::1' }] as NetworkInterfaceInfo[] };
const problemOf = (host: string) =>
  foreignAddressProblem({ server: new URL(`https://${host}:7400`), settingsFile: '/etc/n.yaml' }, INTERFACES);

it.each(['10.0.0.1', '[fd00:0::1]', '127.0.0.2', 'lb.test'])('accepts %s as the address of this node', (host) => {
  expect(problemOf(host)).toBeNull();
});

it.each(['10.0.0.2', '[fd00::2]'])('names the file and its keys if this machine lacks %s', (host) => {
  expect(problemOf(host)).toEqual({
    message: expect.stringContaining('/etc/n.yaml'),
    fix: expect.stringContaining('apiListen and raftListen'),
  });
});
