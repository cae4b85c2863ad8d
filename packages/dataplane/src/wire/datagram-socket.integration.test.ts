/** Tests the IP_PKTINFO socket in network namespaces with changing addresses and slow links. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { skipWithout, skipUnlessRuns } from '@flotilla/shared/testing';
import { beforeEach, expect, test } from 'vitest';

beforeEach((context) => {
  skipWithout(context, 'node:ffi on Linux', 'IPv6');
  skipUnlessRuns(context, 'root and iproute2', ['unshare', '-n', 'ip', 'link', 'set', 'lo', 'up']);
});

/** Runs `script` in a new network namespace with a socket that replies with `count` datagrams. Returns its output. */
async function inNamespace(count: number, script: string): Promise<string> {
  const program = `
    import { execSync } from 'node:child_process';
    import { createSocket } from 'node:dgram';
    import { once } from 'node:events';
    import { openPktinfoSocket } from '${import.meta.resolve('./pktinfo-socket.ts')}';
    execSync('ip link set lo up');
    openPktinfoSocket({ host: '::', port: 53, isBindAddress: true }, {
      dropped() {},
      received(datagram, key, peer) { for (let at = 0; at < ${count}; at++) peer().send(Buffer.alloc(1000, at)); },
    });
    ${script}
    process.exit();`;
  const command = ['-n', process.execPath, '--input-type=module', '-e', program];
  return (await promisify(execFile)('unshare', command, { timeout: 50_000 })).stdout;
}

test('replies from addresses that are added after binding or have only a local route', async () => {
  const output = await inNamespace(
    1,
    `
    execSync('ip addr add fd00::1/128 dev lo nodad');
    execSync('ip route add local fd00::2 dev lo; ip route add local 10.0.0.2 dev lo');
    const cases = [['udp6', '::1', 'fd00::1'], ['udp6', '::1', 'fd00::2'], ['udp4', '127.0.0.1', '10.0.0.2']];
    for (const [type, own, host] of cases) {
      const client = createSocket(type).bind(0, own);
      client.send('?', 53, host);
      console.log((await once(client, 'message'))[1].address);
    }`,
  );
  expect(output).toBe('fd00::1\nfd00::2\n10.0.0.2\n');
});

test('queues replies while the send buffer is full', async () => {
  // The rate limit delays the datagrams, and they occupy the send buffer until they are sent.
  const output = await inNamespace(
    400,
    `
    execSync('tc qdisc add dev lo root tbf rate 20mbit burst 4k limit 10m');
    const client = createSocket('udp4').bind(0, '127.0.0.1');
    await once(client, 'listening');
    // The client could drop replies, so read the number sent from the kernel's counter.
    client.send('?', 53, '127.0.0.1');
    const sent = () => Number(/^Udp: (?:\\d+ ){3}(\\d+)/m.exec(execSync('cat /proc/net/snmp').toString())[1]);
    while (sent() < 401) await new Promise((resolve) => setTimeout(resolve, 50));
    console.log(sent());`,
  );
  expect(output).toBe('401\n');
});

test('keeps the replies of two clients apart and in order, and limits their queue', async () => {
  const output = await inNamespace(
    0,
    `
    execSync('tc qdisc add dev lo root tbf rate 200mbit burst 70k limit 10m');
    const peers = [];
    openPktinfoSocket({ host: '::', port: 54, isBindAddress: true }, { dropped() {}, received: (_, key, peer) => peers.push(peer()) });
    const tags = [[], []];
    let hasEnded = false;
    const pause = () => new Promise((resolve) => setTimeout(resolve, 5));
    for (const [at, host] of ['127.0.0.1', '::1'].entries()) {
      createSocket(at === 0 ? 'udp4' : 'udp6').on('message', (reply) => {
        if (reply.length === 0) hasEnded = true;
        else tags[at].push(reply.equals(Buffer.alloc(30_000, reply.subarray(0, 2))) ? reply.readUInt16BE() : -1);
      }).send('?', 54, host);
      while (peers.length === at) await pause();
    }
    for (let tag = 0; tag < 1000; tag++) peers[tag % 2].send(Buffer.alloc(30_000, Buffer.of(tag >> 8, tag)));
    for (; !hasEnded; await pause()) peers[0].send(Buffer.alloc(0));
    console.log(JSON.stringify(tags));`,
  );
  for (const [at, tags] of (JSON.parse(output) as number[][]).entries()) {
    expect(tags.filter((tag) => tag % 2 !== at)).toEqual([]);
    expect(tags).toEqual([...new Set(tags)].toSorted((a, b) => a - b));
    // The queue holds about 140 replies, and the send buffer a few more.
    expect(tags.at(-1)).toBeGreaterThan(100);
    expect(tags.at(-1)).toBeLessThan(900);
  }
});
