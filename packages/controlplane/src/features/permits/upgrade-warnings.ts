/** Old and upgraded nodes cannot pass permits to each other, so one side may have none for a small limit. */
import { fixedShare, type Membership, type PoolLimit } from './protocol.ts';

export interface LimitedPool extends PoolLimit {
  /** True if requests wait for one specific backend, because of a session or a hash. */
  readonly isSticky: boolean;
}

export function upgradeWarnings(pools: ReadonlyMap<string, LimitedPool>, { holders, users }: Membership): string[] {
  const sides = [...Map.groupBy(holders, (id) => users.includes(id)).values()];
  if (sides.length < 2) return [];
  return [...pools].flatMap(([name, { limit, slots, isSticky }]) => {
    if (limit >= holders.length) return [];
    const lacking = sides.filter((side) => {
      const { length } = slots.filter((slot) => side.every((id) => fixedShare(limit, slot, id, holders) === 0));
      return length > 0 && (isSticky || length === slots.length);
    });
    if (lacking.length === 0) return [];
    const problem = `requests can fail on ${lacking.flat().join(', ')} for lack of a share of the connection limit`;
    return [`pool ${name}: ${problem}: finish the upgrade, or raise upstream.maxConnections to ${holders.length}`];
  });
}
