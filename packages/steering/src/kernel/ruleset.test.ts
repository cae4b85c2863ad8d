/** Tests the text of the kernel engine's rules. */
import { describe, expect, it } from 'vitest';
import { ALL_KINDS, served } from '../testing/served-service.ts';
import { rulesetOf, transaction } from './ruleset.ts';

const TABLE = 'flotilla_n1_kernel';

describe('the rules of the kernel engine', () => {
  it('renders the same rules on every node, except for interface names', () => {
    const text = (device: string) => transaction(TABLE, rulesetOf([device], [served()], 'alive'), null);
    expect(text('eth0').replaceAll('eth0', 'ens3')).toBe(text('ens3'));
    expect(text('eth0')).toContain('ip daddr . tcp dport vmap { 10.0.0.100 . 5432 : goto l_my_db_v4, 10.0.0.101');
  });

  it('renders no rules that need NFT_REJECT_NETDEV, which the Debian 12 kernel lacks', () => {
    const { chains } = rulesetOf(['lo'], [...ALL_KINDS, served({ backends: [] })], 'alive');
    expect([...chains.values()].flat().filter((rule) => rule.includes('reject'))).toEqual([]);
  });
});
