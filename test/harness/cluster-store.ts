/** Starts the database that holds the log of a test cluster. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { EtcdCluster } from '@flotilla/store/testing';
import type { Variables } from './cluster-options.ts';
import type { Machine } from './lan.ts';
import { StoreLinks } from './store-links.ts';

const DYNALITE_AGENT = fileURLToPath(new URL('dynalite-agent.ts', import.meta.url));
const DYNALITE_PORT = '8000';
/** Keeps the AWS SDK from looking for credentials elsewhere. */
const AWS_VARIABLES = {
  AWS_ACCESS_KEY_ID: 'AKIDTEST',
  AWS_SECRET_ACCESS_KEY: 'secret',
  AWS_EC2_METADATA_DISABLED: 'true',
};

export interface Store {
  readonly envOf: (id: string) => Variables;
  /** Only on loopback. */
  readonly etcd?: { readonly servers: EtcdCluster; readonly links: StoreLinks };
}

/** Starts one server on a machine. It is killed when the LAN is removed. */
export async function startStoreOn(machine: Machine, kind: 'etcd' | 'dynamodb', directory: string): Promise<Store> {
  const { address, within } = machine;
  const [program = '', ...prefix] = within;
  if (kind === 'etcd') {
    const url = `http://${address}:2379`;
    const urls = ['--listen-client-urls', url, '--advertise-client-urls', url];
    spawn(program, [...prefix, 'etcd', '--data-dir', join(directory, 'etcd'), ...urls], { stdio: 'ignore' });
    return { envOf: () => ({ FLOTILLA_STORE: `etcd://${address}` }) };
  }
  const args = [...prefix, process.execPath, DYNALITE_AGENT, address, DYNALITE_PORT];
  const env = { ...process.env, ...AWS_VARIABLES };
  await once(spawn(program, args, { env, stdio: ['ignore', 'pipe', 'inherit'] }).stdout, 'data');
  const FLOTILLA_STORE = `dynamodb://flotilla?region=eu-west-1&endpoint=http://${address}:${DYNALITE_PORT}`;
  return { envOf: () => ({ ...AWS_VARIABLES, FLOTILLA_STORE }) };
}

/** Starts three members of etcd on loopback, which each node reaches through relays of its own. */
export async function startEtcd(ids: readonly string[], resources: AsyncDisposableStack): Promise<Store> {
  // Most clusters have no database, and need not load its clients.
  const { EtcdCluster } = await import('@flotilla/store/testing');
  const servers = resources.adopt(new EtcdCluster(), (etcd) => etcd.stop());
  await servers.start();
  const ports = servers.members.map(({ port }) => port);
  const links = resources.adopt(await StoreLinks.open(ids, ports), (opened) => opened.close());
  return { envOf: (id) => ({ FLOTILLA_STORE: `etcd://${links.hostsOf(id)}/test` }), etcd: { servers, links } };
}
