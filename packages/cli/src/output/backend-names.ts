/**
 * Shows a backend by its address if its id was generated from that address. A command opts in with `showAddresses`.
 * All its text then follows, including the sentences that the nodes have written.
 */

/** The keys are `POOL/ID`. */
let addresses: ReadonlyMap<string, string> = new Map();

/** The lookbehind admits the end of a color sequence, and excludes the paths of URLs. */
const TARGET = /(?<=^|[^\w./-]|\[[\d;]+m)([a-z0-9-]+)\/([a-z0-9-]+)/g;

export function setBackendAddresses(known: ReadonlyMap<string, string>): void {
  addresses = known;
}

export const backendName = ({ pool, backend }: { readonly pool: string; readonly backend: string }): string =>
  addresses.get(`${pool}/${backend}`) ?? backend;

/** Replaces the id in each `POOL/ID` of the text. */
export function withAddresses(text: string): string {
  if (addresses.size === 0) return text;
  return text.replace(TARGET, (_target, pool: string, backend: string) => `${pool}/${backendName({ pool, backend })}`);
}
