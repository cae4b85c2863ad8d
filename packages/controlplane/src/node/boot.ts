/**
 * Turns a data directory, empty or not, into a Raft node that knows its cluster. Opens the store, listens for peers,
 * and forms a new cluster or joins an existing one. There is no timeout; `progress` reports what it is waiting for.
 */
import { existsSync } from 'node:fs';
import { join as joinPath } from 'node:path';
import {
  formCluster,
  type Index,
  LevelStorage,
  type PeerContact,
  type RaftMetrics,
  RaftNode,
  type RaftNodeOptions,
  type Recovered,
  replicaOf,
  type ReplicatedLog,
  TcpTransport,
  type TransportTls,
} from '@flotilla/raft';
import { formatHostPort, type HostPort, parseClusterSecrets, parseHostPort } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import { nameOf, replicasOf } from '../host/cluster-host.ts';
import { ownMemoryBytes } from '../host/size-limit.ts';
import { DIGEST_EVERY_COUNT, FEATURE_LEVEL, LOG_PART_MAX_BYTES, LOG_PART_MEMORY_RATIO } from '../limits.ts';
import type { ControlSettings, Credentials, OpenExternalLog } from '../ports.ts';
import { checkPreviousMembers } from '../recovery/restore.ts';
import {
  assertMayCreateCluster,
  assertOnlyRestoredNode,
  removeNewClusterMark,
  watchForSurvivors,
} from '../recovery/second-cluster.ts';
import type { Successor } from '../recovery/successor.ts';
import { ClusterStateMachine } from '../state-machine/index.ts';
import { firstContacts } from './first-contacts.ts';
import { checkBeforeStart } from './gate/index.ts';
import type { PlaintextPolicy } from './plaintext-policy.ts';
import { type MemberQueries, serveMemberQueries } from './member-queries.ts';
import { prepareDataDirectory, rejectExternalStoreData, reportDataOfOtherNode, withCommitted } from './stored-data.ts';
import { whenAddressExists } from './when-address-exists.ts';

/** The control thread counts as hung after this long in one step, unless it has announced the work or lacks a CPU. */
export const CONTROL_HUNG_AFTER_MS = 2_000;

export interface Opened extends MemberQueries {
  readonly raft: ReplicatedLog;
  readonly machine: ClusterStateMachine;
  readonly recovered: Recovered;
  /** The Raft address that this node advertises. */
  readonly raftAddress: string;
  /** Addresses from the join response, by replica. */
  readonly learnedAddresses: ReadonlyMap<string, HostPort>;
  readonly contacts: () => readonly PeerContact[];
  /** Set if this node has restarted as the successor of a fenced replica. */
  readonly successor: Successor | null;
}

export interface BootOptions {
  readonly log: Logger;
  readonly metrics: RaftMetrics;
  readonly plaintext: PlaintextPolicy;
  /** Returns the highest index that is active in the proxy threads. */
  readonly activeIndex: () => Promise<Index>;
  /** Set if the log is in an external store. */
  readonly openLog: OpenExternalLog | undefined;
  /** Called if the node turns out to be a second cluster after it has opened. */
  readonly onFatal: (error: Error) => void;
}

export class Boot {
  readonly #settings: ControlSettings;
  #credentials: Credentials;
  readonly #options: BootOptions;
  readonly #abort = new AbortController();
  #storage: LevelStorage | null = null;
  #transport: TcpTransport | null = null;
  #port = 0;
  /** Human-readable description of the current startup step. */
  progress = 'starting';
  /** True if the disk has no cluster data yet, so there is no state to wait for. */
  unformed = false;

  constructor(settings: ControlSettings, options: BootOptions) {
    this.#settings = settings;
    this.#credentials = settings;
    this.#options = options;
  }

  get raftAddress(): HostPort {
    return { host: this.#settings.raftListen.host, port: this.#port };
  }

  /** Returns null if it was aborted, after closing everything that it had opened. */
  async open(api: string): Promise<Opened | null> {
    try {
      const opened = await this.#open(api);
      removeNewClusterMark(this.#settings.dataDir);
      return opened;
    } catch (error) {
      await this.#transport?.close();
      await this.#storage?.close();
      if (this.#abort.signal.aborted) return null;
      throw error;
    }
  }

  /** Applies new credentials. Throws if the node's certificate is unusable. */
  renew(credentials: Credentials): void {
    const tls = transportTls(credentials);
    if (tls !== null) this.#transport?.renewTls(tls);
    this.#transport?.renewSecrets(parseClusterSecrets(credentials.clusterSecret));
    this.#credentials = credentials;
  }

  /** Cancels a pending `open`. */
  abort(): void {
    this.#abort.abort();
  }

  async #open(api: string): Promise<Opened> {
    const settings = this.#settings;
    const { log, openLog, onFatal } = this.#options;
    this.progress = 'opening the store';
    const successor = await prepareDataDirectory(settings, log);
    const directory = joinPath(settings.dataDir, 'raft');
    // Refuse before the store is created, because `flotilla join` and `restore` do not touch a directory that has one.
    if (openLog === undefined && !existsSync(directory)) assertMayCreateCluster(settings);
    const storage = (this.#storage = new LevelStorage({ directory, memoryBytes: ownMemoryBytes() }));
    const recovered = await storage.open();
    this.unformed = recovered.identity === null;
    await checkBeforeStart(settings, storage, recovered);
    // Wait for the proxy threads before listening: once peers learn this node's cluster ID, they expect a working
    // member.
    const activeIndex = this.unformed ? 0 : await this.#options.activeIndex();
    const replica = await replicaOf({ storage, recovered, name: settings.nodeId });
    reportDataOfOtherNode(nameOf(replica), settings, log);
    if (openLog !== undefined)
      return this.#openExternal(openLog, { api, replica, storage, recovered, activeIndex, successor });
    if (this.unformed && recovered.faults.length === 0) assertMayCreateCluster(settings);
    const transport = (this.#transport = this.#createTransport(replica));
    await whenAddressExists(
      () => transport.listen(),
      (reason) => log.warn({ reason }, 'waiting for this machine to get the address in raftListen'),
    );
    this.#port = transport.port;
    const raftAddress = formatHostPort(settings.raftAdvertise ?? this.raftAddress);
    const learnedAddresses = new Map(successor === null ? [] : addressesOf(successor));
    rejectExternalStoreData(recovered);
    // With a port offset, the node only tries a backup and holds no virtual addresses, so the check stays pending.
    if (settings.portOffset === 0)
      await checkPreviousMembers(settings.dataDir, (previous) =>
        assertOnlyRestoredNode({ settings, transport, recovered }, previous),
      );
    const peers =
      recovered.identity === null
        ? await firstContacts(settings, {
            own: { api, raft: raftAddress, replica },
            credentials: () => this.#credentials,
            onAddress: (member, address) => void learnedAddresses.set(member, address),
            onPlaintextAllowed: () => this.#options.plaintext.allow(),
            onProgress: (text) => (this.progress = text),
            signal: this.#abort.signal,
            log,
          })
        : [];
    const formed = await formCluster({
      storage,
      recovered,
      transport,
      clusterName: settings.clusterName,
      peers,
      join: settings.join !== null,
      logger: log,
      signal: this.#abort.signal,
    });
    watchForSurvivors({ settings, transport, recovered: formed }, onFatal);
    this.progress = 'reading the state';
    const known = withCommitted(formed, activeIndex);
    const machine = this.#createMachine();
    const raft = new RaftNode({ ...this.#parts(storage, machine), recovered: known, transport });
    return {
      raft,
      machine,
      recovered: known,
      raftAddress,
      learnedAddresses,
      contacts: () => transport.contacts,
      successor,
      ...serveMemberQueries(transport, raft, formed.initialConf),
    };
  }

  /**
   * Opens the log in an external store. The store tracks the members, so nodes need only each other's API addresses.
   */
  async #openExternal(
    openLog: OpenExternalLog,
    own: {
      readonly api: string;
      readonly replica: string;
      readonly storage: LevelStorage;
      readonly recovered: Recovered;
      readonly activeIndex: Index;
      readonly successor: Successor | null;
    },
  ): Promise<Opened> {
    const { api, replica, storage, successor } = own;
    const machine = this.#createMachine();
    const { log: raft, recovered } = await openLog({
      ...this.#parts(storage, machine),
      recovered: withCommitted(own.recovered, own.activeIndex),
      replica,
      clusterName: this.#settings.clusterName,
      clusterSecrets: () => parseClusterSecrets(this.#credentials.clusterSecret),
      signal: this.#abort.signal,
      onProgress: (text) => (this.progress = text),
    });
    this.progress = 'reading the state';
    const membersBy = (): Promise<string[]> => Promise.resolve(replicasOf(raft.status().conf));
    return {
      raft,
      machine,
      recovered,
      raftAddress: api,
      learnedAddresses: new Map(),
      contacts: () => [],
      successor,
      membersBy,
      onNonMemberQuery: () => undefined,
    };
  }

  #createMachine(): ClusterStateMachine {
    return new ClusterStateMachine({
      pause: () => new Promise((resolve) => void setImmediate(resolve)),
      featureLevel: this.#settings.featureLevel ?? FEATURE_LEVEL,
    });
  }

  #parts(storage: LevelStorage, machine: ClusterStateMachine) {
    return {
      storage,
      stateMachine: machine,
      logger: this.#options.log,
      metrics: this.#options.metrics,
      digestEvery: DIGEST_EVERY_COUNT,
      ...snapshotPolicy(this.#settings.snapshotEvery ?? null),
    };
  }

  #createTransport(replica: string): TcpTransport {
    const { raftListen, raftAdvertise, clusterName, maxStallMs = 0 } = this.#settings;
    const secrets = parseClusterSecrets(this.#credentials.clusterSecret);
    const tls = transportTls(this.#credentials);
    const transport = new TcpTransport({
      listen: raftListen,
      clusterName,
      replica,
      clusterId: '',
      secret: secrets[0],
      maxStallMs,
      hungAfterMs: CONTROL_HUNG_AFTER_MS,
      logger: this.#options.log,
      metrics: this.#options.metrics,
      ...(raftAdvertise === null ? {} : { advertise: raftAdvertise }),
      ...(tls === null ? {} : { tls }),
    });
    transport.renewSecrets(secrets);
    transport.allowPlaintext(this.#options.plaintext.isAllowed);
    this.#options.plaintext.onChange((isAllowed) => transport.allowPlaintext(isAllowed));
    return transport;
  }
}

function addressesOf({ members }: Successor): [string, HostPort][] {
  return members.flatMap(({ replica, raft }) => {
    const address = parseHostPort(raft);
    return address === null ? [] : [[replica, address]];
  });
}

/**
 * Keeps half a snapshot interval of entries, as the Raft defaults do. A follower that lags further receives the
 * snapshot. The log is also held in memory, so a small node keeps less of it.
 */
function snapshotPolicy(everyEntries: number | null): Pick<RaftNodeOptions, 'snapshots'> {
  const bytes = Math.min(LOG_PART_MAX_BYTES, Math.floor(ownMemoryBytes() * LOG_PART_MEMORY_RATIO));
  const counts = everyEntries === null ? {} : { everyEntries, trailingEntries: everyEntries >> 1 };
  return { snapshots: { everyLogBytes: bytes, trailingBytes: bytes, ...counts } };
}

function transportTls({ raftTls }: Credentials): TransportTls | null {
  return raftTls === null ? null : { ca: raftTls.caPem, cert: raftTls.certPem, key: raftTls.keyPem };
}
