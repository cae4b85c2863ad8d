/**
 * Tests planned address moves between two steering agents: open connections survive, new ones work,
 * and the handover ends.
 */
import type { SteeredAddress } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { describe, expect, it } from 'vitest';
import { isPossible, poll, TestLan } from './testing/machine.ts';
import { held, SteeringProcess } from './testing/steering-process.ts';

const BOTH = [held('10.0.0.100/24'), held('fd00::101/64')];
const IPS = "['10.0.0.100', 'fd00::101']";

interface Scenario {
  /** A shell script to run on the machines of both nodes. */
  readonly setup?: string;
  readonly more?: Partial<SteeredAddress>;
  /** Whether the second node held the addresses earlier, and has TIME_WAIT sockets for ports that the client reuses. */
  readonly reusesPorts?: boolean;
  readonly sourcePort?: number;
  /** Whether DNAT forwards the port, as kube-proxy does, so that no socket has the virtual address. */
  readonly isForwarded?: boolean;
}

/** Lets DNAT forward port 80 of the virtual addresses to the machine's own addresses, which end with `host`. */
function forwardPort(steering: SteeringProcess, machine: ReturnType<TestLan['add']>, host: number): void {
  const allocated = ['10.0.0.100', 'fd00::101'];
  const forwarded = allocated.map((ip) => ({ ip, tcp: [80], udp: [] }));
  steering.send({ type: 'ports', id: 1, ports: { allocated, declared: [], bound: [], diverted: [], forwarded } });
  const rules = `ip daddr 10.0.0.100 dnat ip to 10.0.0.${host}; ip6 daddr fd00::101 tcp dport 80 dnat ip6 to fd00::${host}`;
  machine.sh(`nft 'table inet proxy { chain services { type nat hook prerouting priority -100; ${rules}; }; }'`);
}

/** Opens the client's connections `old` to the first node, and then moves the addresses to the second. */
async function move({ setup = ':', more = {}, reusesPorts = false, sourcePort = 0, ...scenario }: Scenario = {}) {
  const lan = new TestLan();
  const [first, second, neighbor] = [lan.add(), lan.add(), lan.add()];
  const addresses = BOTH.map((address) => ({ ...address, ...more }));
  for (const machine of [first, second]) machine.sh(setup);
  const [previous, next] = [new SteeringProcess(first), new SteeringProcess(second, { node: 'n2' })];
  if (scenario.isForwarded === true) {
    forwardPort(previous, first, 1);
    forwardPort(next, second, 2);
  }
  const [client, onFirst] = [neighbor.python(), first.python()];
  await Promise.all([onFirst("serve('n1')"), second.python()("serve('n2')")]);
  const dialBoth = `[dial(ip, source=${reusesPorts ? '20000 + len(ip)' : sourcePort}) for ip in ${IPS}]`;
  if (reusesPorts) {
    await next.hold(...addresses);
    await client(`list(map(quit, ${dialBoth}))`);
    await poll('the closed sockets', () => second.sh('ss -Ht state time-wait').trim().split('\n').length === 2);
    next.want(...addresses.map((address) => ({ ...address, task: 'none' as const, token: 0 })));
    await waitFor('the addresses to go', () => next.status?.addresses.every((address) => !address.held));
    neighbor.sh('ip neighbor flush all');
  }
  await previous.hold(...addresses);
  expect(await client(`list(map(ask, old := ${dialBoth}))`)).toBe("['n1', 'n1']");
  previous.want(...addresses.map((address) => ({ ...address, task: 'yield' as const })));
  await waitFor('the releases', () => previous.released.size === addresses.length);
  previous.want(...addresses.map((address) => ({ ...address, task: 'yield' as const, token: 0 })));
  await next.hold(...addresses.map((address) => ({ ...address, formerLink: first.mac() })));
  const isMoved = () =>
    neighbor.sh('ip neighbor show 10.0.0.100; ip neighbor show fd00::101').split(second.mac()).length === 3;
  await poll('the client to send to the new holder', isMoved);
  return { lan, first, second, neighbor, previous, next, client, onFirst, addresses, isMoved };
}

const ASK_OLD = 'list(map(ask, old))';
const ASK_NEW = 'list(map(ask, new))';
const OPEN_NEW = `list(map(ask, new := [dial(ip) for ip in ${IPS}]))`;

describe.skipIf(!isPossible)('a handover', () => {
  it('keeps the old and new connections of a port that DNAT forwards', async () => {
    const { client } = await move({ isForwarded: true });
    expect([await client(ASK_OLD), await client(OPEN_NEW)]).toEqual(["['n1', 'n1']", "['n2', 'n2']"]);
    expect([await client(ASK_OLD), await client(ASK_NEW)]).toEqual(["['n1', 'n1']", "['n2', 'n2']"]);
  });

  it('keeps old and new connections through a firewall reload, and ends the handover once drained', async () => {
    const { first, second, previous, next, client, addresses, isMoved } = await move({ reusesPorts: true });
    expect([await client(ASK_OLD), await client(OPEN_NEW)]).toEqual(["['n1', 'n1']", "['n2', 'n2']"]);
    const before = [first, second].map((machine) => machine.leftovers().sort());
    for (const machine of [first, second]) machine.sh('nft flush ruleset; ip route flush table all proto 117');
    const isRestored = () =>
      [first, second].every((machine, at) => machine.leftovers().sort().join() === before[at]?.join());
    await poll('the rules and routes', isRestored);
    expect([await client(ASK_OLD), await client(ASK_NEW)]).toEqual(["['n1', 'n1']", "['n2', 'n2']"]);
    expect(isMoved(), 'the previous holder did not draw the client back').toBe(true);
    const drained = () => previous.status?.addresses.map(({ isDrained }) => isDrained).join();
    await client('old[0].close()');
    await waitFor('the end for IPv4', () => drained() === 'true,false');
    expect(await client('ask(old[1])')).toBe('n1');
    await client('old[1].close()');
    await waitFor('the end for IPv6', () => drained() === 'true,true');
    next.want(...addresses);
    await poll('the cleanup', () => first.temporaryObjects().length + second.temporaryObjects().length === 0);
    expect(await client(ASK_NEW)).toBe("['n2', 'n2']");
  });

  it.each([
    ['a listener', false],
    ['DNAT', true],
  ])('keeps a busy connection to %s while its address returns to the previous holder', async (_, isForwarded) => {
    const { first, second, neighbor, previous, next, client, addresses } = await move({ isForwarded });
    expect(await client(OPEN_NEW)).toBe("['n2', 'n2']");
    next.want(...addresses.map((address) => ({ ...address, task: 'yield' as const, formerLink: first.mac() })));
    await waitFor('the releases', () => next.released.size === addresses.length);
    next.want(...addresses.map((address) => ({ ...address, task: 'yield' as const, token: 0 })));
    await poll('the forwarding to end', () => !second.sh('nft list ruleset').includes('dup to'));
    const responses = client(ASK_OLD);
    await poll('unacknowledged data', () => /^0 +[1-9]/m.test(neighbor.sh('ss -Htn state established')));
    await previous.hold(...addresses.map((it) => ({ ...it, token: it.token + 1_000, formerLink: second.mac() })));
    expect([await responses, await client(ASK_NEW)]).toEqual(["['n1', 'n1']", "['n2', 'n2']"]);
  });

  it.each([
    ['a listener', false],
    ['DNAT', true],
  ])('keeps the connections to %s on all holders while the address moves on and back', async (_, isForwarded) => {
    const { lan, first, second, neighbor, next, client, addresses } = await move({ isForwarded });
    const third = lan.add();
    const last = new SteeringProcess(third, { node: 'n3' });
    if (isForwarded) forwardPort(last, third, 4);
    await third.python()("serve('n3')");
    const release = async (steering: SteeringProcess, token: number, formerLink: string): Promise<void> => {
      const yielded = addresses.map((it) => ({ ...it, token: it.token + token, task: 'yield' as const, formerLink }));
      steering.want(...yielded);
      await waitFor('the releases', () => steering.released.size === addresses.length);
      steering.want(...yielded.map((it) => ({ ...it, token: 0, formerLink: first.mac() })));
    };
    expect(await client(OPEN_NEW)).toBe("['n2', 'n2']");
    await release(next, 0, first.mac());
    await last.hold(...addresses.map((it) => ({ ...it, token: it.token + 1_000, formerLink: second.mac() })));
    // Otherwise, the client may not have seen the announcement yet.
    neighbor.sh('ip neighbor flush all');
    expect(await client(`list(map(ask, newest := [dial(ip) for ip in ${IPS}]))`)).toBe("['n3', 'n3']");
    expect([await client(ASK_OLD), await client(ASK_NEW)]).toEqual(["['n1', 'n1']", "['n2', 'n2']"]);

    // Until the second node announces the address, its clients send to the third, whose next node is now the first.
    await release(last, 1_000, second.mac());
    await poll('the forwarding to pause', () => !third.sh('nft list ruleset').includes('dup to'));
    const responses = client(ASK_NEW);
    await poll('unacknowledged data', () => /^0 +[1-9]/m.test(neighbor.sh('ss -Htn state established')));
    await next.hold(...addresses.map((it) => ({ ...it, token: it.token + 2_000, formerLink: third.mac() })));
    expect([await responses, await client('list(map(ask, newest))')]).toEqual(["['n2', 'n2']", "['n3', 'n3']"]);
    expect(await client(ASK_OLD)).toBe("['n1', 'n1']");
    if (isForwarded) return;

    // The node in between keeps forwarding after its own connections have ended.
    await client('[each.close() for each in newest]');
    await waitFor('the third node to be drained', () => last.status?.addresses.every(({ isDrained }) => isDrained));
    expect(await client(ASK_OLD)).toBe("['n1', 'n1']");
  });

  it('lets the node in between reset its own connections while an address returns', async () => {
    const { first, second, next, client, addresses } = await move();
    const onSecond = second.python();
    await onSecond("(server := socket.create_server(('', 81)))");
    await client("(idle := dial('10.0.0.100', 81, 10))");
    // A linger time of zero turns the close into a reset.
    await onSecond("(peer := server.accept()[0]).setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b'\\1' + bytes(7))");
    next.want(...addresses.map((address) => ({ ...address, task: 'yield' as const, formerLink: first.mac() })));
    await waitFor('the releases', () => next.released.size === addresses.length);
    await onSecond('peer.close()');
    expect(await client('idle.recv(1)')).toBe('ConnectionResetError');
  });

  it('keeps an old connection if its client uses the same source port for a new one', async () => {
    const { second, client } = await move({ sourcePort: 20_000 });
    await second.python()("serve('n2', 81)");
    expect(await client(`[ask(dial(ip, 81, source=20000)) for ip in ${IPS}]`)).toBe("['n2', 'n2']");
    expect(await client(ASK_OLD)).toBe("['n1', 'n1']");
  });

  it('hands over on interfaces without addresses, and resets the clients of a dead previous holder', async () => {
    const { lan, next, client, addresses } = await move({
      setup: 'ip addr flush dev eth0',
      more: { interface: 'eth0' },
    });
    expect([await client(ASK_OLD), await client(OPEN_NEW)]).toEqual(["['n1', 'n1']", "['n2', 'n2']"]);
    lan.switch.sh('ip link set p1-0 down');
    next.want(...addresses);
    expect([await client('ask(old[0])'), await client('ask(old[1])')]).toEqual([
      'ConnectionResetError',
      'ConnectionResetError',
    ]);
  });

  it('accepts connections with SYN cookies during a handover, even if the handshake set is full', async () => {
    const { second, client } = await move({ setup: 'echo 2 > /proc/sys/net/ipv4/tcp_syncookies' });
    expect([await client(OPEN_NEW), await client(ASK_OLD)]).toEqual(["['n2', 'n2']", "['n1', 'n1']"]);
    // Reload the same rules with a set size of 1. They keep their marker, so the agent does not replace them.
    const smaller = `nft list table ip flotilla_n2 | sed -z 's/size [0-9]*/size 1/; s/elements = {[^}]*}//g'`;
    second.sh(`{ echo delete table ip flotilla_n2; ${smaller}; } | nft -f -`);
    expect(await client("{ask(dial('10.0.0.100', timeout=10)) for _ in range(20)}")).toBe("{'n2'}");
    expect(second.sh('nft list set ip flotilla_n2 handshakes')).toContain('size 1\n');
  });

  it('drops SYNs at the previous holder instead of refusing them when its listeners close', async () => {
    const { previous, onFirst } = await move();
    const connect = async () => [
      await onFirst("dial('10.0.0.100', 81, 0.5)"),
      await onFirst("dial('fd00::101', 81, 0.5)"),
    ];
    expect(await connect()).toEqual(['ConnectionRefusedError', 'ConnectionRefusedError']);
    previous.send({ type: 'closing' });
    await waitFor('the confirmation', () => previous.received.some(({ type }) => type === 'closed'));
    expect(await connect()).toEqual(['TimeoutError', 'TimeoutError']);
  });
});
