/**
 * Stages the incidents and harmless situations of `docs/problems.md` that concern nodes and virtual addresses, on a
 * network of namespaces. The journal lists the problems that were announced.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { JournalEntry } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Cluster, REDIRECTING } from '../harness/cluster.ts';
import { differences } from '../harness/incident-table.ts';
import { canMakeNetworks } from '../harness/lan.ts';

const IPS = { moved: '10.77.0.101', closed: '10.77.0.102', cdn: '10.77.0.103', rival: '10.77.0.104' };
/** A successful visit leaves no trace to wait for. */
const VISITED_WITHIN_MS = 12_000;
const SLOW = { timeoutMs: 90_000, everyMs: 1_000 };
const ANNOUNCE = `import socket, sys, time
link = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
link.bind(('eth0', 0))
mac, ip = link.getsockname()[4], socket.inet_aton(sys.argv[1])
while True:
    link.send(b'\\xff' * 6 + mac + bytes.fromhex('08060001080006040001') + mac + ip + bytes(6) + ip)
    time.sleep(2)`;

describe.skipIf(!canMakeNetworks())('on three machines', () => {
  let cluster: Cluster;
  const addresses = Object.entries(IPS).map(([name, ip]) => ({ name, address: `${ip}/24`, prefer: ['n1', 'n2'] }));
  const inner = { name: 'inner', address: '10.88.0.100/24', interface: 'eth1', prefer: ['n2'] };

  beforeAll(async () => {
    const envOf = (_id: string, directory: string) => ({ FLOTILLA_FILE_ROOTS: directory });
    cluster = await Cluster.prepare({ network: 'lan', machines: ['foreign'], addresses: Object.values(IPS), envOf });
    for (const id of cluster.ids)
      cluster.lan.shell(id, 'ip link add eth1 up type veth peer name peer1; ip link set peer1 up');
    await cluster.start({ listeners: [REDIRECTING], steering: { addresses: [...addresses, inner] } });
  });
  afterAll(() => cluster?.[Symbol.asyncDispose]());

  async function announced(): Promise<JournalEntry[]> {
    const { items } = await cluster.request('GET', '/v1/journal?limit=1000');
    return (items as JournalEntry[]).filter(({ kind }) => kind === 'problem');
  }
  const whenAnnounced = (subjects: Record<string, RegExp>) =>
    waitFor(
      'the messages',
      async () => {
        expect(differences(subjects, await announced())).toEqual([]);
        return true;
      },
      SLOW,
    );
  const whenOn = (id: string, ...ips: string[]) =>
    waitFor(`${ips.join()} on ${id}`, () => ips.every((ip) => cluster.watch.holders(ip).join() === id), SLOW);
  const firewall = (id: string, rule: string) =>
    cluster.lan.shell(
      id,
      'nft -f -',
      `table inet host { chain input { type filter hook input priority 0; ${rule}; }; }\n`,
    );
  const listed = async (): Promise<string[]> =>
    (await cluster.request('GET', '/v1/problems')).items.map(({ id }: { id: string }) => id);

  it('announces nothing while the nodes restart, and counts no visit as an error', async () => {
    await cluster.node('n1').must('rolling-restart', '--propagation', '0s');
    await whenOn('n1', ...Object.values(IPS));
    await sleep(VISITED_WITHIN_MS);
    await whenAnnounced({ 'the nodes restart one by one': /./ });
    expect((await cluster.node('n1').call('GET', '/metrics')).text).not.toMatch(
      /^flotilla_(requests|errors)_total\S* [1-9]/m,
    );
  });

  it('announces firewalls and a foreign machine, and moves only the address that a standby can serve', async () => {
    const client = cluster.lan.machine('client').address;
    await cluster.client.startTraffic(`http://${IPS.cdn}/`, 500);
    // The nodes' own addresses get the same rules as the virtual one, as with a firewall that matches only the port.
    firewall('n1', `ip daddr { ${IPS.moved}, 10.77.0.1 } tcp dport 80 drop`);
    firewall('n1', `ip daddr ${IPS.cdn} ip saddr != ${client} drop`);
    cluster.lan.shell('foreign', `script=$(cat); python3 -c "$script" ${IPS.rival} >/dev/null 2>&1 &`, ANNOUNCE);
    await whenOn('n2', IPS.moved);
    for (const id of cluster.ids) firewall(id, `ip daddr { ${IPS.closed}, 10.77.0.2, 10.77.0.3 } tcp dport 80 drop`);
    cluster.lan.shell('n3', 'ip link set eth1 down');
    await whenAnnounced({
      'a firewall closes a port on the holder of an address': /^n1$/,
      'a firewall closes a port on all nodes': /\.102:80$/,
      'a firewall begins to admit only a CDN that has visitors': /\.103\b/,
      'another machine has the address': /\.104\/24$/,
      'a node has lost the interface of an address': /^n3$/,
    });
    expect((await cluster.client.stopTraffic()).failed).toEqual({});
    expect([IPS.moved, IPS.closed, IPS.cdn].map((ip) => cluster.watch.holders(ip).join())).toEqual(['n2', 'n1', 'n1']);
  });

  it('ends these problems after the repair, and returns the address', async () => {
    cluster.lan.powerOff('foreign');
    for (const id of cluster.ids) cluster.lan.shell(id, 'nft delete table inet host');
    await waitFor(
      'only the interface to be listed',
      async () => {
        expect(await listed()).toEqual(['node-incomplete:n3']);
        return true;
      },
      SLOW,
    );
    await whenOn('n1', IPS.moved);
  });

  it('counts only the standbys whose port is open, and says if it cannot tell', async () => {
    const mayStop = () => cluster.node('n2').run('may-stop', 'n1');
    const close = (id: string) => firewall(id, `ip daddr ${cluster.lan.machine(id).address} tcp dport 80 drop`);
    close('n2');
    expect(await mayStop()).toMatchObject({ code: 0, stdout: expect.stringMatching(/continues without it$/m) });
    await waitFor('the closed standby', async () => (await listed()).includes('node-unreachable:n2'), SLOW);
    close('n3');
    expect(await mayStop()).toMatchObject({ code: 1, stdout: expect.stringContaining('n3: it cannot be reached') });
    close('n1');
    expect(await mayStop()).toMatchObject({ code: 0, stdout: expect.stringContaining('which is not known') });
    for (const id of cluster.ids) cluster.lan.shell(id, 'nft delete table inet host');
    await waitFor('the repair', async () => !(await listed()).includes('node-unreachable:n2'), SLOW);
  });

  it('refuses to stop the only node that can hold an address', async () => {
    cluster.lan.shell('n1', 'ip link set eth1 down');
    await waitFor('the problem', async () => (await listed()).includes('node-incomplete:n1'), SLOW);
    const { code, stdout } = await cluster.node('n2').run('may-stop');
    expect([code, stdout]).toEqual([
      1,
      expect.stringContaining('no other node can serve 10.88.0.100/24 (n1: inner: interface eth1 is down'),
    ]);
    for (const id of ['n1', 'n3']) cluster.lan.shell(id, 'ip link set eth1 up');
  });

  it('announces a missing directory, a port that is taken, a dead leader and a lost quorum', async () => {
    await cluster.makeLeader('n1');
    cluster.lan.shell('n3', 'python3 -m http.server 81 --bind :: >/dev/null 2>&1 &');
    await waitFor(
      'the other program',
      async () => (await cluster.client.call('GET', 'http://10.77.0.3:81/')).status === 200,
    );
    const files = {
      name: 'files',
      port: 81,
      protocol: 'http',
      routes: [{ files: { root: `${cluster.directory}/missing` } }],
    };
    await cluster.request('PUT', '/v1/listeners/files?force=true&wait=commit', files);
    await cluster.node('n1').process.end('SIGKILL');
    await whenAnnounced({ 'a node lacks the directory of a site': /^n2$/, 'another program has a port': /^n3$/ });
    await whenAnnounced({ 'the leader dies': /^n1$/ });
    await cluster.node('n3').process.end('SIGKILL');
    await whenAnnounced({ 'two of three nodes die': /^cluster$/ });
    expect((await announced()).find(({ code }) => code === 'no-quorum')?.summary).toMatch(
      /^Clients cannot connect to 10\./,
    );
  });
});
