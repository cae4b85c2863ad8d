/**
 * The control thread. Creates and connects its components in order, and closes them in reverse order. The components
 * depend on each other only through what they are passed here.
 *
 * The API starts listening first. Slow steps (opening the store, forming or joining the cluster) run in the background
 * and are reported by /ready. The state on the local disk is served as soon as it has been read, even if no peer is
 * reachable.
 */
import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { Server as TlsServer } from 'node:tls';
import type { MessagePort } from 'node:worker_threads';
import { RaftError } from '@flotilla/raft';
import { type CertificateSpec, errorText, EXIT, formatHostPort, type NodeCondition } from '@flotilla/shared';
import { admitPlaintext, type Logger, reportBug } from '@flotilla/shared/runtime';
import type { FastifyInstance } from 'fastify';
import { Authenticator } from './api/auth.ts';
import { coreRoutes } from './api/routes/index.ts';
import { createServer, type CallRecord, renewCertificate } from './api/server.ts';
import { FEATURES } from './features/index.ts';
import { WatchHub } from './host/watch-hub.ts';
import {
  API_CLOSE_MS,
  CLOSE_AFTER_DRAIN_MS,
  EXPIRY_WARN_EVERY_MS,
  PLAINTEXT_LINGER_MS,
  THREAD_REPORT_TIMEOUT_MS,
} from './limits.ts';
import { ControlMetrics } from './metrics/control-metrics.ts';
import { Boot } from './node/boot.ts';
import type { FeatureHooks } from './node/feature-hooks.ts';
import type { NodeServices } from './node/feature.ts';
import { FullDisk } from './node/full-disk.ts';
import { Member } from './node/member.ts';
import { createNodeServices } from './node/node-context.ts';
import { PlaintextPolicy } from './node/plaintext-policy.ts';
import { whenAddressExists } from './node/when-address-exists.ts';
import type { ControlHandle, ControlLinks, ControlSettings, Credentials } from './ports.ts';
import { Publisher } from './publish/publisher.ts';
import { underscoreHeaderLog } from './publish/underscore-header-log.ts';
import { NodeIdentity } from './rpc/node-identity.ts';
import { certificateWarnings, CredentialStore } from './secrets/credential-store.ts';
import { type Sealing, sealingOf } from './secrets/seal-draft.ts';
import { clusterLevel } from './state-machine/index.ts';
import { EventList } from './views/events.ts';

export async function startControl(
  settings: ControlSettings,
  links: ControlLinks,
  log: Logger,
): Promise<ControlHandle> {
  const control = new Control(settings, links, log);
  await control.start();
  return control;
}

class Control implements ControlHandle {
  readonly #settings: ControlSettings;
  readonly #links: ControlLinks;
  readonly #log: Logger;
  readonly #metrics: ControlMetrics;
  readonly #watch = new WatchHub();
  readonly #events = new EventList();
  readonly #authenticator: Authenticator;
  readonly #credentials: CredentialStore;
  readonly #sealing: Sealing;
  readonly #publisher: Publisher;
  readonly #node: NodeServices;
  readonly #features: readonly FeatureHooks[];
  readonly #plaintext: PlaintextPolicy;
  readonly #boot: Boot;
  readonly #fullDisk: FullDisk;
  #member: Member | null = null;
  #server: FastifyInstance | null = null;
  #opening: Promise<void> = Promise.resolve();
  #closed: Promise<void> | null = null;
  #isWithdrawn = false;
  #apiUrl = '';
  #expiry: NodeJS.Timeout | undefined;

  constructor(settings: ControlSettings, links: ControlLinks, log: Logger) {
    this.#settings = settings;
    this.#metrics = new ControlMetrics(settings.version);
    const identity = new NodeIdentity(() => this.#member?.host ?? null);
    const findStored = (hash: string) => this.#features.find(({ findToken }) => findToken)?.findToken?.(hash) ?? null;
    this.#authenticator = new Authenticator(settings.tokens, { ownNames: ownNames(settings), identity, findStored });
    this.#credentials = new CredentialStore(settings, () => this.#configuredCertificates());
    this.#sealing = sealingOf(settings);
    this.#links = links;
    this.#log = log;
    this.#publisher = new Publisher(() => this.#member?.feed.current() ?? null, {
      onListener: (threadId, report) => {
        if (!report.bound) log.error({ threadId, ...report }, 'cannot open the port of a listener');
        this.#member?.tasks.run();
      },
      onUnderscoreHeader: underscoreHeaderLog(log),
      onPropagated: (seconds) => this.#metrics.propagated(seconds),
    });
    this.#plaintext = new PlaintextPolicy(settings, log);
    this.#boot = new Boot(settings, {
      log,
      plaintext: this.#plaintext,
      metrics: this.#metrics.raft,
      onFatal: (error) => this.#fatal(error),
      activeIndex: () => this.#publisher.followedIndex(THREAD_REPORT_TIMEOUT_MS),
      openLog: links.openLog,
    });
    const onSpace = (): void => links.onStartAgain?.();
    this.#fullDisk = new FullDisk({ dataDir: settings.dataDir, onSpace, log });
    this.#node = createNodeServices({
      settings,
      links,
      log,
      publisher: this.#publisher,
      metrics: this.#metrics,
      watch: this.#watch,
      events: this.#events,
      sealing: this.#sealing,
      identity,
      credentials: this.#credentials,
      features: () => this.#features,
      member: () => this.#member,
      progress: () => this.#boot.progress,
      unformed: () => this.#boot.unformed,
      fullDisk: () => this.#fullDisk.text,
      allowsPlaintext: () => this.#plaintext.isAllowed,
    });
    this.#features = FEATURES.map((feature) => feature(this.#node));
  }

  get apiUrl(): string {
    return this.#apiUrl;
  }

  get condition(): NodeCondition {
    return this.#node.status.condition;
  }

  async start(): Promise<void> {
    this.#warnOfExpiry();
    this.#expiry = setInterval(() => this.#warnOfExpiry(), EXPIRY_WARN_EVERY_MS).unref();
    for (const { threadId, port } of this.#links.proxyPorts) this.addProxyPort(threadId, port);
    const { apiListen, apiTls, version } = this.#settings;
    const authenticator = this.#authenticator;
    const { pages } = this.#node.api;
    const onCallRecord = (note: CallRecord): void => this.#log.warn(note, 'API');
    const onInternalError = (error: unknown, request: object): void =>
      reportBug(this.#log, error, 'an API request failed', request);
    const host = () => this.#member?.host ?? null;
    const scopeGate = this.#features.find((feature) => feature.scopeGate)?.scopeGate;
    const options = { authenticator, scopeGate, tls: apiTls, version, pages, host, onCallRecord, onInternalError };
    const addRoutes = (app: FastifyInstance): void => {
      coreRoutes(app, this.#node.api);
      for (const feature of this.#features) feature.routes?.(app);
    };
    const server = (this.#server = createServer(options, addRoutes));
    this.#admitPlaintext(server);
    this.#node.peerLinks.listen(server.server);
    await whenAddressExists(
      () => server.listen({ host: apiListen.host, port: apiListen.port }),
      (reason) => this.#log.warn({ reason }, 'waiting for this machine to get the address in apiListen'),
    );
    const bound = this.#server.addresses()[0];
    const address = { host: apiListen.host, port: typeof bound === 'object' ? bound.port : apiListen.port };
    this.#apiUrl = `${apiTls === null ? 'http' : 'https'}://${formatHostPort(address)}`;
    this.#log.info({ api: this.#apiUrl }, 'API started');
    this.#opening = this.#open(formatHostPort(this.#settings.apiAdvertise ?? address)).catch((error: unknown) =>
      this.#fatal(error),
    );
  }

  addProxyPort(threadId: number, port: MessagePort): void {
    this.#publisher.addPort(threadId, port);
  }

  diverge(by?: number): void {
    this.#log.warn('changing the state of this node so that it differs from the others, as requested');
    this.#member?.host.machine.diverge(by);
  }

  renew(credentials: Credentials): void {
    const { tokens, apiTls } = credentials;
    if (apiTls !== null && this.#server !== null) renewCertificate(this.#server, apiTls);
    this.#boot.renew(credentials);
    this.#authenticator.replace(tokens);
    this.#credentials.replace(credentials);
    this.#sealing.keyring.replace({ ...credentials, clusterName: this.#settings.clusterName });
    // A new key may decrypt certificates and secrets that the proxy threads lack.
    if (this.#member !== null && this.#member.feed.errors.length > 0) this.#member.feed.replaced();
    this.#member?.tasks.run();
    if (credentials.reloadError) return;
    this.#log.info({ tokenCount: tokens.length }, 'tokens and certificates were reloaded');
    this.#warnOfExpiry();
  }

  async withdraw(onWait: (waitMs: number) => void, leaveDrainMs?: number): Promise<void> {
    this.#isWithdrawn = true;
    const hooks = this.#node.gate.member?.hooks ?? [];
    let longestMs = 0;
    const onFeatureWait = (waitMs: number): void => onWait((longestMs = Math.max(longestMs, waitMs)));
    await Promise.all(hooks.flatMap((feature) => feature.withdraw?.(onFeatureWait, leaveDrainMs) ?? []));
  }

  close(options: { readonly deadlineMs: number }): Promise<void> {
    this.#closed ??= this.#close(options.deadlineMs);
    return this.#closed;
  }

  #admitPlaintext({ server }: FastifyInstance): void {
    if (!(server instanceof TlsServer)) return;
    const closeAdmitted = admitPlaintext(server, () => this.#plaintext.isAllowed);
    this.#plaintext.onChange((isAllowed) => {
      if (!isAllowed) setTimeout(closeAdmitted, PLAINTEXT_LINGER_MS).unref();
    });
  }

  async #open(api: string): Promise<void> {
    const opened = await this.#boot.open(api);
    // The node was closed during startup. Boot has already closed the store, and nothing else was started.
    if (opened === null) return;
    // The node began to stop just as the store was opened, so there is no need to read the state.
    if (this.#node.gate.stopping) return opened.raft.close({ transfer: false });
    const { machine } = opened;
    if (this.#plaintext.isAllowed) machine.onApplied(() => this.#plaintext.onClusterLevel(clusterLevel(machine.state)));
    this.#member = new Member({
      ...opened,
      api,
      settings: this.#settings,
      log: this.#log,
      publisher: this.#publisher,
      watch: this.#watch,
      events: this.#events,
      sealing: this.#sealing,
      tls: this.#node.tls,
      attach: (member) => this.#features.flatMap((feature) => feature.attach?.(member) ?? []),
      onWorkload: (workload) => this.#links.onWorkload?.(workload),
      onHalt: (error: unknown) => this.#fatal(error),
    });
    await this.#member.open();
    this.#log.info({ replica: this.#member.host.raft.replica }, 'member of the cluster');
  }

  *#configuredCertificates(): IterableIterator<CertificateSpec> {
    const certificates = this.#member?.opened === true ? this.#member.host.state.certificates : undefined;
    // The ACME feature reports its own certificates, which may be short-lived by design.
    for (const [, certificate] of certificates?.entries() ?? []) if (certificate.acme === undefined) yield certificate;
  }

  #warnOfExpiry(): void {
    for (const age of this.#credentials.ages(Date.now())) {
      for (const warning of certificateWarnings(age)) this.#log.warn({ ...age }, warning);
    }
  }

  #fatal(error: unknown): void {
    if (this.#closed !== null) return;
    if (error instanceof RaftError && (error.noSpace || error.noDescriptors)) return this.#fullDisk.wait(error);
    const code = (error as { code?: string } | null)?.code ?? '';
    const exitCode = EXIT_CODES[code];
    if (exitCode === undefined) {
      this.#log.error({ err: error }, 'unexpected error; restarting the control thread');
      setImmediate(() => {
        throw error;
      });
      return;
    }
    this.#log.fatal({ err: error }, 'the control thread cannot continue');
    const advice = ADVICE[code];
    this.#links.onFatal?.(exitCode, advice === undefined ? errorText(error) : `${errorText(error)}. ${advice}`);
  }

  async #close(deadlineMs: number): Promise<void> {
    const timer = sleep(deadlineMs + (this.#isWithdrawn ? CLOSE_AFTER_DRAIN_MS : 0), undefined, { ref: false });
    if (this.#isWithdrawn) await Promise.race([this.#outlastConnections(deadlineMs), timer]);
    await Promise.race([this.#closeAll(), timer]);
  }

  /**
   * Peers forward the packets of open connections only to a live member. The order is enforced here because the
   * supervisor keeps its old code after an upgrade in place.
   */
  async #outlastConnections(deadlineMs: number): Promise<void> {
    const { member } = this.#node.gate;
    if (member === null) return;
    const endMs = performance.now() + deadlineMs;
    await this.#publisher.whenThreadsEnded();
    await Promise.all(member.hooks.flatMap((feature) => feature.flush?.(endMs - performance.now()) ?? []));
  }

  async #closeAll(): Promise<void> {
    this.#node.gate.stopping = true;
    this.#fullDisk.close();
    clearInterval(this.#expiry);
    this.#boot.abort();
    // Abort reading the state instead of waiting for it to finish.
    if (this.#member?.opened === false) await this.#member.close();
    await this.#opening;
    await this.#member?.close();
    for (const feature of this.#features) feature.close?.();
    const server = this.#server;
    if (server !== null) await Promise.race([server.close(), sleep(API_CLOSE_MS, undefined, { ref: false })]);
    this.#publisher.close();
    this.#metrics.close();
  }
}

/**
 * The host names of this node: those from its settings, and the machine's, which is advertised if it listens on all
 * addresses.
 */
function ownNames({ nodeId, apiListen, apiAdvertise, raftAdvertise }: ControlSettings): string[] {
  const hosts = [apiListen, apiAdvertise, raftAdvertise].flatMap((address) => (address === null ? [] : [address.host]));
  return [nodeId, hostname(), ...hosts];
}

/** Exit codes for errors that restarting the control thread would not fix. */
const EXIT_CODES: Readonly<Record<string, number>> = {
  DISK: EXIT.disk,
  DAMAGED: EXIT.disk,
  EADDRINUSE: EXIT.unavailable,
  EADDRNOTAVAIL: EXIT.unavailable,
  EACCES: EXIT.unavailable,
  WRONG_CLUSTER: EXIT.configuration,
  NOT_MEMBER: EXIT.configuration,
  CONF_INVALID: EXIT.configuration,
  // The Raft node reports a violated invariant with this code. It is not safe to continue.
  STOPPED: EXIT.internal,
};

const ADVICE: Readonly<Record<string, string>> = {
  NOT_MEMBER:
    'If its disk was lost, remove the member through another node (flotilla members remove ID), then start this node with FLOTILLA_JOIN=<API address of that node>',
  DAMAGED:
    'Move the data directory away, remove the member through another node (flotilla members remove ID), then start this node with FLOTILLA_JOIN=<API address of that node>',
};
