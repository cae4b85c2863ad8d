/** The tag of an endpoint whose address is valid only on the machine that has reported it. */
import { hash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { hostname } from 'node:os';

/** Its value is the `machineId` of the reporting node. */
export const BRIDGE_TAG = 'flotilla.dev/bridge';

/** Linux gives a host and all its containers the same value, which cloned machines do not share. */
const BOOT_ID_FILE = '/proc/sys/kernel/random/boot_id';
const MACHINE_ID_CHARS = 12;

let ownId: string | undefined;

/** Identifies the machine of this node, even if the node has no access to the container engine. */
export function machineId(): string {
  ownId ??= hash('sha256', existsSync(BOOT_ID_FILE) ? readFileSync(BOOT_ID_FILE) : hostname());
  return ownId.slice(0, MACHINE_ID_CHARS);
}
