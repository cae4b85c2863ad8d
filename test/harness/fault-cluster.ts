/**
 * A cluster of real processes with fault injection for the network, clocks and disks. Nodes reach each other through
 * relays. Each has its own clock offset and a small disk, if the machine supports them.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse, stringify } from 'yaml';
import { freePorts } from '@flotilla/shared/testing';
import { Cluster } from './cluster.ts';
import type { ClusterNode, ClusterOptions } from './cluster.ts';
import { MachineFaults } from './machine-faults.ts';
import { Network } from './relay.ts';

const portOf = (address: string): number => Number(address.slice(address.lastIndexOf(':') + 1));

export class FaultCluster {
  readonly cluster: Cluster;
  readonly network: Network;
  readonly machine: MachineFaults;

  private constructor(cluster: Cluster, network: Network, machine: MachineFaults) {
    this.cluster = cluster;
    this.network = network;
    this.machine = machine;
  }

  /**
   * Starts the cluster and waits until all nodes are ready. The relays run in the caller's thread, so a caller that
   * blocks it for an election timeout needs `bypassesRelays`.
   */
  static async start(options: ClusterOptions & { readonly bypassesRelays?: boolean } = {}): Promise<FaultCluster> {
    let machine: MachineFaults | null = null;
    const envOf = (id: string, directory: string): Record<string, string> => {
      machine ??= new MachineFaults(join(directory, 'faults'));
      return { ...machine.envOf(id), ...options.envOf?.(id, directory) };
    };
    const cluster = await Cluster.prepare({ ...options, envOf });
    if (machine === null) throw new Error('the cluster needs at least one node');
    const network = await (options.bypassesRelays === true ? Network.open([], []) : openNetwork(cluster));
    const faulty = new FaultCluster(cluster, network, machine);
    try {
      for (const node of cluster.nodes) faulty.machine.mountSmallDisk(faulty.dataOf(node));
      await Promise.all(cluster.backends.map((backend) => backend.start()));
      for (const node of cluster.nodes) node.process.start();
      await Promise.all(cluster.nodes.map((node) => node.waitReady()));
      return faulty;
    } catch (error) {
      await faulty[Symbol.asyncDispose]();
      throw new Error(`the cluster did not start: ${(error as Error).message}`, { cause: error });
    }
  }

  dataOf(node: ClusterNode): string {
    return join(this.cluster.directory, node.id);
  }

  /** Changes the settings of a node with a wiped disk so that it joins through `other`, keeping its Raft address. */
  joinThrough(node: ClusterNode, other: ClusterNode): void {
    const settings = parse(readFileSync(node.settingsFile, 'utf8')) as Record<string, string>;
    const { peers = '', ...rest } = settings;
    const own = peers.split(',').find((peer) => peer.startsWith(`${node.id}=`));
    const raftAdvertise = own?.slice(node.id.length + 1) ?? settings['raftAdvertise'] ?? '';
    writeFileSync(node.settingsFile, stringify({ ...rest, raftAdvertise, join: other.api }));
  }

  /** Removes network faults, clock offsets, disk delays and disk fillers. */
  heal(): void {
    this.network.heal();
    for (const node of this.cluster.nodes) {
      this.machine.stepClock(node.id, 0);
      this.machine.slowDisk(node.id, 0);
      this.machine.freeDisk(this.dataOf(node));
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const processes = this.cluster.nodes.map((node) => node.process).filter((process) => process.isRunning);
    await Promise.all(processes.map((process) => process.end('SIGKILL')));
    this.machine.close();
    await this.network.close();
    await this.cluster[Symbol.asyncDispose]();
  }
}

/** Puts a relay in front of each node's Raft port and rewrites the `peers` setting to point to the relays. */
async function openNetwork(cluster: Cluster): Promise<Network> {
  const settingsOf = (node: ClusterNode): Record<string, string> =>
    parse(readFileSync(node.settingsFile, 'utf8')) as Record<string, string>;
  const targets = cluster.nodes.map((node) => ({ id: node.id, port: portOf(settingsOf(node)['raftListen'] ?? '') }));
  const ports = await freePorts(targets.length);
  const network = await Network.open(targets, ports);
  const peers = targets.map(({ id }, at) => `${id}=127.0.0.1:${ports[at]}`).join(',');
  for (const node of cluster.nodes) writeFileSync(node.settingsFile, stringify({ ...settingsOf(node), peers }));
  return network;
}
