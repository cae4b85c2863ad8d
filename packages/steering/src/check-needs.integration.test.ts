/** Tests the prediction of what steering can do on a machine, against a real kernel. */
import type { SteeringNeed, SteeringProblem } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { isPossible, TestLan } from './testing/machine.ts';

const address = (cidr: string, more = {}): SteeringNeed => ({
  kind: 'address',
  address: cidr,
  mode: 'single',
  interface: null,
  isRange: false,
  ...more,
});

it.skipIf(!isPossible)('reports what a machine lacks for steering, and leaves nothing behind', async () => {
  const machine = new TestLan().add();
  machine.sh('ip link set eth1 down; echo 0 > /proc/sys/net/ipv4/ip_forward');
  await machine.python()('serve("other", 54)');
  const check = (prefix: string, cases: readonly (readonly [SteeringNeed, RegExp])[]): void => {
    const script = `import { checkNeeds } from "${new URL('check-needs.ts', import.meta.url).href}";
      const node = { nodeId: "n1", bindAddress: "0.0.0.0", portOffset: 0 };
      console.log(JSON.stringify(await checkNeeds(node, ${JSON.stringify(cases.map(([need]) => need))})));`;
    const output = machine.sh(`${prefix} ${process.execPath} --input-type=module -e '${script}'`);
    const results = JSON.parse(output) as (SteeringProblem | null)[];
    const texts = results.map((found) => (found ? `${found.isFatal ? 'fatal' : 'minor'} ${found.message}` : 'passes'));
    expect(texts).toEqual(cases.map(([, pattern]) => expect.stringMatching(pattern)));
  };
  const [web, lease] = [address('10.0.0.100/24'), { kind: 'short-lease' } as const];
  check('', [
    [web, /^passes/],
    [lease, /^passes/],
    [address('10.9.0.1/32', { mode: 'anycast' }), /^passes/],
    [address('10.9.0.1/24'), /^fatal.*no interface has a network/],
    [address('10.0.0.100/24', { interface: 'eth7' }), /^fatal.*no interface eth7/],
    [address('10.0.1.100/24'), /^fatal.*eth1 is down/],
    [address('10.0.0.1/24'), /^fatal.*another program/],
    [{ kind: 'dns', port: 53 }, /^passes/],
    [{ kind: 'dns', port: 54 }, /^fatal.*EADDRINUSE/],
    [{ kind: 'bgp', interface: 'eth0', passwordFile: '/absent' }, /^fatal.*ENOENT/],
    [{ kind: 'kernel', isRouted: false, backends: ['10.0.0.5'] }, /^passes/],
    [{ kind: 'kernel', isRouted: false, backends: ['10.9.0.5'] }, /^fatal.*not in a network/],
    [{ kind: 'kernel', isRouted: true, backends: ['10.0.0.5'] }, /^fatal.*ip_forward/],
  ]);
  check('env PATH=/absent', [
    [web, /^minor connections break.*nft is missing/],
    [lease, /^fatal.*nft is missing/],
    [address('10.0.0.110/24', { isRange: true }), /^fatal.*nft is missing/],
  ]);
  check('setpriv --bounding-set -net_raw --inh-caps -net_raw', [
    [web, /^minor.*CAP_NET_RAW/],
    [lease, /^fatal.*CAP_NET_RAW/],
  ]);
  expect(machine.leftovers()).toEqual([]);
});
