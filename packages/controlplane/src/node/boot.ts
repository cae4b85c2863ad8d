/**
 * From an empty or full data directory to a raft node that knows its cluster: opens the store, listens for the others,
 * forms a new cluster with the first members or joins one that exists. Takes as long as it takes; says what it waits for.
 */
import { join as joinPath } from 'node:path';
import {
  formCluster,
  type Index,
  LevelStorage,
  type PeerContact,
  RaftError,
  type RaftMetrics,
  RaftNode,
  type RaftNodeOptions,
  type Recovered,
  replicaOf,
  type ReplicatedLog,
  type SeedAddress,
  STORE_REPLICA,
  TcpTransport,
  type TransportTls,
} from '@flotilla/raft';
import { errorText, FlotillaError, formatHostPort, type HostPort, parseHostPort } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import { replicasOf } from '../host/cluster-host.ts';
import { digestEveryCount, featureLevel, joinRetryMs } from '../limits.ts';
import type { ControlSettings, Credentials, OpenOutsideLog } from '../ports.ts';
import { finishRecovery } from '../recovery/recover.ts';
import { foundFromRestored } from '../recovery/restore.ts';
import { becomeSuccessor, type Successor } from '../recovery/successor.ts';
import { askToJoin } from '../rpc/node-call.ts';
import { nodeTlsOf } from '../rpc/node-tls.ts';
import { ClusterStateMachine } from '../state-machine/index.ts';
import { whenAddressExists } from './when-address-exists.ts';

export interface Opened {
  readonly raft: ReplicatedLog;
  readonly machine: ClusterStateMachine;
  readonly recovered: Recovered;
  /** What this node tells the others to reach it. */
  readonly raftAddress: string;
  /** Addresses that a join told, by replica. */
  readonly told: ReadonlyMap<string, HostPort>;
  readonly contacts: () => readonly PeerContact[];
  /** Set where this node came back in place of a fenced replica. */
  readonly successor: Successor | null;
  /** The replicas that whoever listens there knows as members. */
  readonly membersBy: (address: HostPort) => Promise<readonly string[]>;
}

export interface BootOptions {
  readonly log: Logger;
  readonly metrics: RaftMetrics;
  /** The newest index that the proxy threads follow. */
  readonly followed: () => Promise<Index>;
  /** Where the log is in a database outside. */
  readonly openLog: OpenOutsideLog | undefined;
}

export class Boot {
  readonly #settings: ControlSettings;
  #credentials: Credentials;
  readonly #log: Logger;
  readonly #metrics: RaftMetrics;
  readonly #followed: () => Promise<Index>;
  readonly #openLog: OpenOutsideLog | undefined;
  readonly #abort = new AbortController();
  #storage: LevelStorage | null = null;
  #transport: TcpTransport | null = null;
  #port = 0;
  /** What is being waited for, for people. */
  progress = 'starting';
  /** Nothing of a cluster is on this disk yet: there is no state to wait for. */
  unformed = false;

  constructor(settings: ControlSettings, { log, metrics, followed, openLog }: BootOptions) {
    this.#settings = settings;
    this.#credentials = settings;
    this.#log = log;
    this.#metrics = metrics;
    this.#followed = followed;
    this.#openLog = openLog;
  }

  get raftAddress(): HostPort {
    return { host: this.#settings.raftListen.host, port: this.#port };
  }

  /** Null where it was aborted; nothing is left open then. */
  async open(api: string): Promise<Opened | null> {
    try {
      return await this.#open(api);
    } catch (error) {
      await this.#transport?.close();
      await this.#storage?.close();
      if (this.#abort.signal.aborted) return null;
      throw error;
    }
  }

  /** Throws where the certificate of the node cannot be used. */
  renew(credentials: Credentials): void {
    const tls = transportTls(credentials);
    if (tls !== null) this.#transport?.renewTls(tls);
    this.#credentials = credentials;
  }

  /** Stops waiting. */
  abort(): void {
    this.#abort.abort();
  }

  async #open(api: string): Promise<Opened> {
    const settings = this.#settings;
    this.progress = 'opening the store';
    if (finishRecovery(settings.dataDir))
      this.#log.info({ dataDir: settings.dataDir }, 'completed an interrupted recovery');
    if (await foundFromRestored(settings.dataDir, settings.nodeId))
      this.#log.info({ dataDir: settings.dataDir }, 'created a new cluster from a backup');
    const successor = await becomeSuccessor(settings.dataDir, this.#log);
    const storage = (this.#storage = new LevelStorage({ directory: joinPath(settings.dataDir, 'raft') }));
    const recovered = await storage.open();
    this.unformed = recovered.identity === null;
    // Before others are told of this node's cluster: from then on they are to find a member.
    const followed = this.unformed ? 0 : await this.#followed();
    const replica = await replicaOf({ storage, recovered, name: settings.nodeId });
    if (this.#openLog !== undefined)
      return this.#openOutside(this.#openLog, { api, replica, storage, recovered, followed, successor });
    const transport = (this.#transport = this.#createTransport(replica));
    await whenAddressExists(
      () => transport.listen(),
      (reason) => this.#log.warn({ reason }, 'waiting for this machine to get the address in raftListen'),
    );
    this.#port = transport.port;
    const raftAddress = formatHostPort(settings.raftAdvertise ?? this.raftAddress);
    const told = new Map(successor === null ? [] : addressesOf(successor));
    refuseOutside(recovered);
    const peers =
      recovered.identity === null ? await this.#firstContacts({ api, raft: raftAddress, replica, told }) : [];
    const formed = await formCluster({
      storage,
      recovered,
      transport,
      clusterName: settings.clusterName,
      peers,
      join: settings.join !== null,
      logger: this.#log,
      signal: this.#abort.signal,
    });
    this.progress = 'reading the state';
    const known = withCommitted(formed, followed);
    const machine = this.#createMachine();
    const raft = new RaftNode({ ...this.#parts(storage, machine), recovered: known, transport });
    const membersBy = async ({ host, port }: HostPort): Promise<readonly string[]> => {
      const own = { replica, clusterId: raft.clusterId, initialConf: formed.initialConf, members: [], view: new Map() };
      const answer = await transport.askFormation(host, port, own);
      return answer.clusterId === raft.clusterId ? answer.members : [];
    };
    return {
      raft,
      machine,
      recovered: known,
      raftAddress,
      told,
      contacts: () => transport.contacts,
      successor,
      membersBy,
    };
  }

  /** The database knows who is there: the nodes need no address of each other but that of the API. */
  async #openOutside(
    openLog: OpenOutsideLog,
    own: {
      readonly api: string;
      readonly replica: string;
      readonly storage: LevelStorage;
      readonly recovered: Recovered;
      readonly followed: Index;
      readonly successor: Successor | null;
    },
  ): Promise<Opened> {
    const { api, replica, storage, successor } = own;
    const machine = this.#createMachine();
    const { log: raft, recovered } = await openLog({
      ...this.#parts(storage, machine),
      recovered: withCommitted(own.recovered, own.followed),
      replica,
      clusterName: this.#settings.clusterName,
      clusterSecret: this.#settings.clusterSecret,
      signal: this.#abort.signal,
      onProgress: (text) => (this.progress = text),
    });
    this.progress = 'reading the state';
    const membersBy = (): Promise<string[]> => Promise.resolve(replicasOf(raft.status().conf));
    return { raft, machine, recovered, raftAddress: api, told: new Map(), contacts: () => [], successor, membersBy };
  }

  #createMachine(): ClusterStateMachine {
    return new ClusterStateMachine({
      pause: () => new Promise((resolve) => void setImmediate(resolve)),
      featureLevel: this.#settings.featureLevel ?? featureLevel,
    });
  }

  #parts(storage: LevelStorage, machine: ClusterStateMachine) {
    return {
      storage,
      stateMachine: machine,
      logger: this.#log,
      metrics: this.#metrics,
      digestEvery: digestEveryCount,
      ...snapshotPolicy(this.#settings.snapshotEvery ?? null),
    };
  }

  #createTransport(replica: string): TcpTransport {
    const { raftListen, raftAdvertise, clusterName, clusterSecret } = this.#settings;
    const tls = transportTls(this.#credentials);
    return new TcpTransport({
      listen: raftListen,
      clusterName,
      replica,
      clusterId: '',
      secret: clusterSecret,
      logger: this.#log,
      metrics: this.#metrics,
      ...(raftAdvertise === null ? {} : { advertise: raftAdvertise }),
      ...(tls === null ? {} : { tls }),
    });
  }

  /** The first members, or those that the cluster to join names. */
  async #firstContacts(own: {
    readonly api: string;
    readonly raft: string;
    readonly replica: string;
    readonly told: Map<string, HostPort>;
  }): Promise<SeedAddress[]> {
    const { join, peers, nodeId, joinToken = null } = this.#settings;
    if (join === null) {
      const others = peers.filter(({ id }) => id !== nodeId).map(({ id }) => id);
      this.progress = `waiting for ${others.join(', ')} to form the cluster`;
      return peers.map(({ id, host, port }) => ({ name: id, host, port }));
    }
    for (;;) {
      this.progress = `joining the cluster through ${formatHostPort(join)}`;
      try {
        const { version, clusterName, featureLevel: level = featureLevel } = this.#settings;
        const { raft, api, replica } = own;
        const request = { id: nodeId, raft, api, replica, version, clusterName, featureLevel: level };
        const tls = nodeTlsOf(this.#credentials);
        const answer = await askToJoin({ api: join, token: joinToken, tls, request });
        return answer.members.flatMap(({ id, replica, raft }) => {
          const address = parseHostPort(raft);
          if (address === null || id === nodeId) return [];
          own.told.set(replica, address);
          return [{ name: id, ...address }];
        });
      } catch (error) {
        const reason = whyNotJoined(error);
        this.progress = `cannot join yet: ${reason}`;
        this.#log.warn({ reason }, 'cannot join yet');
        await abortablePause(joinRetryMs, this.#abort.signal);
      }
    }
  }
}

function whyNotJoined(error: unknown): string {
  if (!(error instanceof FlotillaError)) return errorText(error);
  // Where the tokens of this node are hashes, it has none to show.
  const isToken = error.code === 'UNAUTHENTICATED' || error.code === 'FORBIDDEN';
  const hint = isToken ? 'Set FLOTILLA_JOIN_TOKEN to a token with the role admin, and restart this node.' : error.hint;
  return `${error.message}. ${hint}`;
}

function addressesOf({ members }: Successor): [string, HostPort][] {
  return members.flatMap(({ replica, raft }) => {
    const address = parseHostPort(raft);
    return address === null ? [] : [[replica, address]];
  });
}

/** On its own the node would wait for a vote that nobody gives. */
function refuseOutside({ snapshot, initialConf }: Recovered): void {
  if (!(snapshot?.conf ?? initialConf).voters.includes(STORE_REPLICA)) return;
  throw new RaftError(
    'CONF_INVALID',
    'the log of this node is in a database: set FLOTILLA_STORE as before. To leave the database, restore a backup',
  );
}

/** Half as many entries stay behind a snapshot, as with raft's own numbers: who was away for longer is sent the snapshot. */
function snapshotPolicy(everyEntries: number | null): Pick<RaftNodeOptions, 'snapshots'> {
  return everyEntries === null ? {} : { snapshots: { everyEntries, trailingEntries: everyEntries >> 1 } };
}

/**
 * What proxy threads follow is committed and on this disk. Where the control thread before this one died, the disk may not have
 * been told yet that it is committed: without a quorum nobody else could say so, and the threads would be given less than they have.
 */
function withCommitted(recovered: Recovered, followed: Index): Recovered {
  const { hard, firstIndex, entries } = recovered;
  const commit = Math.max(hard.commit, Math.min(followed, firstIndex + entries.length - 1));
  return { ...recovered, hard: { ...hard, commit } };
}

function transportTls({ raftTls }: Credentials): TransportTls | null {
  return raftTls === null ? null : { ca: raftTls.caPem, cert: raftTls.certPem, key: raftTls.keyPem };
}

function abortablePause(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const stop = (): void => {
      clearTimeout(timer);
      reject(new Error('stopped'));
    };
    const timer = setTimeout(() => {
      signal.removeEventListener('abort', stop);
      resolve();
    }, ms);
    if (signal.aborted) stop();
    else signal.addEventListener('abort', stop, { once: true });
  });
}
