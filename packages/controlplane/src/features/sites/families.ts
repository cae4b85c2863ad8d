/** The address families. A site can lose one and keep the other. */

export const FAMILIES = ['IPv4', 'IPv6'] as const;
export type Family = (typeof FAMILIES)[number];
export const inFamily = (addresses: readonly string[], family: Family): string[] =>
  addresses.filter((address) => address.includes(':') === (family === 'IPv6'));
