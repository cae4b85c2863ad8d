/** Tests the text of the kernel engine's rules. */
import { describe, expect, it } from 'vitest';
import { EMPTY_MACHINE } from '../system/machine.ts';
import { ALL_KINDS, served } from '../testing/served-service.ts';
import { rulesetOf, transaction } from './ruleset.ts';
import { topologyOf } from './topology.ts';
import { lostPaths } from './wake.ts';

const TABLE = 'flotilla_n1_kernel';

describe('the rules of the kernel engine', () => {
  it('renders the same rules on every node, except for interface names', () => {
    const text = (device: string) => transaction(TABLE, rulesetOf([device], [served()], 'alive'), null);
    expect(text('eth0').replaceAll('eth0', 'ens3')).toBe(text('ens3'));
    expect(text('eth0')).toContain('ip daddr . tcp dport vmap { 10.0.0.100 . 5432 : goto l_my_db_v4, 10.0.0.101');
  });

  it('records all connections after a change of the hash, and finds established ones with the previous hash', () => {
    const entry = served({ isBySource: true });
    const buckets = { ...entry.buckets, rehash: { isBySource: false } };
    const text = transaction(TABLE, rulesetOf(['lo'], [{ ...entry, buckets }], 'alive'), null);
    expect(text).toMatch(/jhash ip saddr \. tcp sport mod .*_unknown/);
    expect(text).toMatch(/jhash ip saddr mod .*_tell/);
    expect(text).not.toMatch(/ 4092 : [123] /);
  });

  it('hooks all interfaces, even if their names differ only in punctuation', () => {
    const text = transaction(TABLE, rulesetOf(['br-1', 'br_1', 'br.1'], [served()], 'alive'), null);
    expect(text.match(/hook ingress/g)).toHaveLength(3);
  });

  it('keeps forwarding to the other backends if one is in no local network, unless the proxy can take over', () => {
    const links = [{ index: 2, name: 'eth0', mac: '02:00:00:00:00:01', isUp: true, hasIpv6: false }];
    const machine = { ...EMPTY_MACHINE, links, networks: [{ ip: '10.0.0.9', prefix: 24, linkName: 'eth0' }] };
    const backends = served().service.backends.map((each) => (each.slot === 2 ? { ...each, ip: '10.9.0.2' } : each));
    const services = (['kernel', 'auto'] as const).map((engine) => served({ backends, engine }).service);
    const obstacle = 'backend b2 (10.9.0.2) is not in a network of this machine';
    expect(topologyOf(machine, services, []).services).toMatchObject([
      { paths: [{ slot: 1 }, { slot: 3 }], obstacle },
      { paths: null, obstacle },
    ]);
  });

  it('wakes the clients of a backend that is gone or has a new address', () => {
    const { paths } = served();
    const next = paths.slice(1).map((path) => (path.slot === 2 ? { ...path, ip: '10.0.0.7' } : path));
    expect(lostPaths(paths, next).map(({ slot }) => slot)).toEqual([1, 2]);
  });

  it('renders no rules that need NFT_REJECT_NETDEV, which the Debian 12 kernel lacks', () => {
    const { chains } = rulesetOf(['lo'], [...ALL_KINDS, served({ backends: [] })], 'alive');
    expect([...chains.values()].flat().filter((rule) => rule.includes('reject'))).toEqual([]);
  });
});
