/** Finds or adds the virtual address of `--address`, and waits until a node holds it. */
import { canonicalIp, EXIT } from '@flotilla/shared';
import { type Document, freeName, namesOf } from '@flotilla/shared/apps';
import { virtualIp } from '@flotilla/shared/schema';
import { CliError } from '../cli-error.ts';
import type { ApiClient } from '../client/index.ts';
import { FLOTILLA } from '../invocation.ts';
import { FIRST_CHECKS_POLL_MS } from '../limits.ts';
import { Deadline, poll } from '../wait.ts';

/** Time for the steering processes to start and for one node to get the lease. */
const ADDRESS_WAIT_MS = 20_000;

export interface AddressChoice {
  readonly name: string;
  /** The cluster's `steering` with the address, or null if it has the address already. */
  readonly steering: NonNullable<Document['steering']> | null;
}

/** `text` is a new address with its prefix length, or the name or IP address of an existing one. */
export function chooseAddress({ steering }: Document, text: string): AddressChoice {
  const { addresses = [] } = steering ?? {};
  const [ip = '', bits] = text.split('/');
  const found = addresses.find((item) => item.name === text || virtualIp(item) === canonicalIp(ip));
  if (found !== undefined) {
    if (bits === undefined || found.address.endsWith(`/${bits}`)) return { name: found.name, steering: null };
    throw new CliError(EXIT.usage, `the virtual address ${found.name} is ${found.address}, not ${text}`);
  }
  if (canonicalIp(ip) === null || bits === undefined)
    throw new CliError(EXIT.usage, '--address needs the prefix length of its network, such as 10.0.0.100/24');
  const name = freeName('web', namesOf(addresses));
  return { name, steering: { ...steering, addresses: [...addresses, { name, address: text }] } };
}

/** Returns why no node holds the address, or null. */
export async function waitForAddress(
  client: ApiClient,
  name: string,
  print: (text: string) => void,
): Promise<string | null> {
  const read = async () => {
    const { addresses, nodes } = await client.get('GET /v1/steering');
    return { placement: addresses.find((item) => item.name === name), nodes };
  };
  const { placement, nodes } = await poll(read, {
    until: (now) => now.placement?.holders.length !== 0,
    everyMs: FIRST_CHECKS_POLL_MS,
    deadline: new Deadline(ADDRESS_WAIT_MS),
  });
  if (placement === undefined) return `the virtual address ${name} was removed in the meantime`;
  if (placement.holders.length > 0) {
    print(`address ${placement.address} is on ${placement.holders.join(', ')}`);
    return null;
  }
  const reasons = nodes.flatMap(({ id, reasons: texts }) => texts.map((text) => `${id}: ${text}`));
  return `no node holds ${placement.address}: ${reasons.join('; ') || placement.reason}. See ${FLOTILLA} doctor`;
}
