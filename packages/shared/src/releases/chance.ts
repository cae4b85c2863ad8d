/**
 * How likely it is that a share of bad responses is mere chance. The results are Chernoff bounds, which need no sums and
 * accept counts that are not whole numbers.
 */
export interface Share {
  readonly bad: number;
  readonly total: number;
}

export const ratioOf = ({ bad, total }: Share): number => (total === 0 ? 0 : Math.min(1, bad / total));

export const scaled = ({ bad, total }: Share, factor: number): Share => ({ bad: bad * factor, total: total * factor });

/** Returns the negative logarithm of the chance to see this share, if each response is bad with the probability `usual`. */
function surprise(share: Share, usual: number): number {
  const term = (seen: number, expected: number): number => (seen === 0 ? 0 : seen * Math.log(seen / expected));
  const ratio = ratioOf(share);
  return share.total * (term(ratio, usual) + term(1 - ratio, 1 - usual));
}

/** Like `surprise`, but 0 unless the share exceeds the limit. Unlike a chance, it does not underflow on a busy site. */
export const surpriseAbove = (share: Share, limit: number): number =>
  ratioOf(share) > limit ? surprise(share, limit) : 0;

/** The chance of such a high share, if the true one is `limit`. */
export const chanceAbove = (share: Share, limit: number): number => Math.exp(-surpriseAbove(share, limit));

/** The chance that `share` exceeds `other` by so much, if both have the same true share. */
export function chanceBeyond(share: Share, other: Share): number {
  if (ratioOf(share) <= ratioOf(other)) return 1;
  const common = (ratioOf(share) * share.total + ratioOf(other) * other.total) / (share.total + other.total);
  return Math.exp(-surprise(share, common) - surprise(other, common));
}
