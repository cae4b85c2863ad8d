/** Validates virtual addresses, which must be unique unicast addresses with a prefix length. */
import { canonicalIp, isIpv6, isUnicast } from './address.ts';
import type { ErrorCollector } from './check.ts';
import { checkBgp } from './relations-bgp.ts';
import type { SteeringConfig, VirtualAddress } from './steering.ts';

export function checkSteering(steering: SteeringConfig, path: string, errors: ErrorCollector): void {
  checkBgp(steering, `${path}.bgp`, errors);
  const { addresses } = steering;
  const names = new Map<string, number>();
  const taken = new Map<string, number>();
  for (const [at, entry] of addresses.entries()) {
    const itemPath = `${path}.addresses[${at}]`;
    checkUnique(names, entry.name, at, (first) =>
      errors.add(`${itemPath}.name`, `"${entry.name}" is already the name of ${path}.addresses[${first}]`),
    );
    const ip = checkAddress(entry, itemPath, errors);
    if (ip === null) continue;
    checkUnique(taken, ip, at, (first) =>
      errors.add(`${itemPath}.address`, `${ip} is already the address of ${path}.addresses[${first}]`),
    );
  }
}

function checkUnique(seen: Map<string, number>, key: string, at: number, onDuplicate: (first: number) => void): void {
  const first = seen.get(key);
  if (first === undefined) seen.set(key, at);
  else onDuplicate(first);
}

/** Returns the canonical IP address without its prefix length, or null if it is invalid. */
function checkAddress({ address, mode, interface: device }: VirtualAddress, path: string, errors: ErrorCollector) {
  const slash = address.indexOf('/');
  const ip = slash === -1 ? null : canonicalIp(address.slice(0, slash));
  const bits = address.slice(slash + 1);
  const bitsMax = ip !== null && isIpv6(ip) ? 128 : 32;
  if (ip === null || !/^(0|[1-9][0-9]{0,2})$/.test(bits) || Number(bits) < 1 || Number(bits) > bitsMax) {
    errors.add(
      `${path}.address`,
      `must be an address with the prefix length of its network, such as 192.0.2.10/24, is "${address}"`,
    );
    return null;
  }
  if (!isUnicast(ip))
    errors.add(`${path}.address`, `must be an address that a node can have on a network, is "${address}"`);
  if (mode === 'anycast' && device !== null)
    errors.add(`${path}.interface`, 'is for mode single; anycast addresses are on the loopback interface');
  return ip;
}
