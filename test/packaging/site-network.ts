/**
 * An isolated network with three fresh machines. A fourth one is the rest of the world: it runs the backend, the client,
 * and Pebble as the CA. On it, the name of the site resolves to the virtual address.
 */
import { copyFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { TestAuthority } from '@flotilla/dataplane/testing';
import { waitFor } from '@flotilla/shared/testing';
import { docker, Machine } from './machine.ts';

export const SITE = 'shop.example.com';
/** The options of `flotilla expose` that replace the public CA. */
export const ACME_OPTIONS = '--acme-directory https://world:14000/dir --acme-ca /packages/pebble-ca.pem';

const NETWORK = 'flotilla-test-site';
const BACKEND = new URL('../harness/open-requests-agent.ts', import.meta.url);
const PEBBLE_SETTINGS = {
  listenAddress: '0.0.0.0:14000',
  managementListenAddress: '0.0.0.0:15000',
  certificate: '/packages/pebble-cert.pem',
  privateKey: '/packages/pebble-key.pem',
  httpPort: 80,
  tlsPort: 443,
};

export class SiteNetwork {
  readonly nodes = [new Machine('n1'), new Machine('n2'), new Machine('n3')] as const;
  readonly #world = new Machine('world');
  readonly #machines = [...this.nodes, this.#world];
  /** With its prefix length. */
  virtualAddress = '';
  backend = '';

  async start(directory: string): Promise<void> {
    await this.remove();
    // The engine chooses a subnet that this machine does not use, and assigns its addresses from the lowest one up.
    await docker('network', 'create', '--internal', NETWORK);
    const subnet = await docker('network', 'inspect', '--format', '{{(index .IPAM.Config 0).Subnet}}', NETWORK);
    this.virtualAddress = subnet.replace('.0/', '.100/');
    // The engine resolves the names of containers. With this DNS server, it forwards no other query out of the network.
    const options = [`--network=${NETWORK}`, '--dns=127.0.0.1'];
    const world = [...options, '--network-alias=world', `--add-host=${SITE}:${this.virtualIp}`];
    await Promise.all(this.#machines.map((each) => each.boot(directory, each === this.#world ? world : options)));
    this.backend = `${await this.addressOf(this.#world)}:3000`;
    await this.#startPebble(directory);
    copyFileSync(BACKEND, join(directory, 'backend.mts'));
    await this.#world.run('systemd-run --setenv NODE_EXTRA_CA_CERTS=/run/root.pem node /packages/backend.mts');
    await waitFor('the backend', () => this.#world.run(`curl --silent http://${this.backend}/`));
  }

  get virtualIp(): string {
    return this.virtualAddress.replace(/\/.*/, '');
  }

  addressOf(machine: Machine): Promise<string> {
    return machine.run(`getent ahostsv4 ${machine.hostname} | awk '{ print $1; exit }'`);
  }

  /** Runs a client that trusts only the root of the certificates that Pebble issues. Rejects if the request fails. */
  curl(args: string): Promise<string> {
    const trust = '--cacert /run/root.pem --capath /nonexistent';
    return this.#world.run(`curl --silent --show-error --fail --connect-timeout 5 --max-time 30 ${trust} ${args}`);
  }

  async remove(): Promise<void> {
    await Promise.all(this.#machines.map((machine) => machine.remove()));
    if ((await docker('network', 'ls', '--quiet', '--filter', `name=^${NETWORK}$`)) !== '')
      await docker('network', 'rm', NETWORK);
  }

  async #startPebble(directory: string): Promise<void> {
    const authority = await TestAuthority.create();
    const { certPem, keyPem } = await authority.issue('world');
    writeFileSync(join(directory, 'pebble-ca.pem'), authority.certPem);
    writeFileSync(join(directory, 'pebble-cert.pem'), certPem);
    writeFileSync(join(directory, 'pebble-key.pem'), keyPem);
    writeFileSync(join(directory, 'pebble.json'), JSON.stringify({ pebble: PEBBLE_SETTINGS }));
    await this.#world.run('systemd-run --setenv PEBBLE_VA_NOSLEEP=1 pebble -config /packages/pebble.json');
    const fetchRoot = 'curl --silent --show-error --fail --cacert /packages/pebble-ca.pem https://world:15000/roots/0';
    const saveRoot = () => this.#world.run(`${fetchRoot} > /run/root.pem && echo saved`);
    await waitFor('the root of Pebble', saveRoot, { everyMs: 300 });
  }
}
