/** Virtual addresses: each is one that a node can have on an interface, and stands there once. */
import { canonicalIp, isIpv6, isUnicast } from './address.ts';
import type { Faults } from './check.ts';
import { checkBgp } from './relations-bgp.ts';
import type { SteeringConfig, VirtualAddress } from './steering.ts';

export function checkSteering(steering: SteeringConfig, path: string, faults: Faults): void {
  checkBgp(steering, `${path}.bgp`, faults);
  const { addresses } = steering;
  const names = new Map<string, number>();
  const taken = new Map<string, number>();
  for (const [at, one] of addresses.entries()) {
    const here = `${path}.addresses[${at}]`;
    once(names, one.name, at, (first) =>
      faults.add(`${here}.name`, `"${one.name}" is already the name of ${path}.addresses[${first}]`),
    );
    const ip = checkAddress(one, here, faults);
    if (ip === null) continue;
    once(taken, ip, at, (first) =>
      faults.add(`${here}.address`, `${ip} is already the address of ${path}.addresses[${first}]`),
    );
  }
}

function once(seen: Map<string, number>, key: string, at: number, onAgain: (first: number) => void): void {
  const first = seen.get(key);
  if (first === undefined) seen.set(key, at);
  else onAgain(first);
}

/** The address without its prefix, in the one form that it is compared in; null where it is none. */
function checkAddress({ address, mode, interface: device }: VirtualAddress, path: string, faults: Faults) {
  const slash = address.indexOf('/');
  const ip = slash === -1 ? null : canonicalIp(address.slice(0, slash));
  const bits = address.slice(slash + 1);
  const bitsMax = ip !== null && isIpv6(ip) ? 128 : 32;
  if (ip === null || !/^(0|[1-9][0-9]{0,2})$/.test(bits) || Number(bits) < 1 || Number(bits) > bitsMax) {
    faults.add(
      `${path}.address`,
      `must be an address with the prefix length of its network, such as 192.0.2.10/24, is "${address}"`,
    );
    return null;
  }
  if (!isUnicast(ip))
    faults.add(`${path}.address`, `must be an address that a node can have on a network, is "${address}"`);
  if (mode === 'anycast' && device !== null)
    faults.add(`${path}.interface`, 'is for mode single; anycast addresses are on the loopback interface');
  return ip;
}
