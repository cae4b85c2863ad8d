/** The addresses at which clients reach this node. */
import { isIP } from 'node:net';
import type { ControlSettings } from '../ports.ts';

/** The public addresses on which listeners can accept connections. Only `::` serves both address families. */
export function servedAddresses(settings: Pick<ControlSettings, 'bindAddress' | 'publicAddresses'>): readonly string[] {
  const { bindAddress, publicAddresses = [] } = settings;
  return publicAddresses.filter((address) => bindAddress === '::' || isIP(address) === isIP(bindAddress));
}
