/** Reports this node's lost quorum and its end, with a queue of its own in the data directory. */
import { readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { DATA_FILES, errorText } from '@flotilla/shared';
import { logFailure } from '@flotilla/shared/runtime';
import type { Member } from '../../node/member.ts';
import { Peers } from '../../rpc/peers.ts';
import { Courier } from './courier.ts';
import { type Loss, type Outage, OutageTracker } from './outage.ts';
import type { Sender } from './sender.ts';
import type { DeliveryReport } from './state/commands.ts';
import { MESSAGE_KEPT_MS, QUEUE_MAX_COUNT } from './state/limits.ts';
import { configuredWebhooks } from './state/outbox.ts';
import type { OutboxRow, ProblemChange } from './state/tables.ts';

interface Stored {
  readonly outage: Outage | null;
  readonly outbox: readonly OutboxRow[];
}

export class OutageReporter {
  readonly courier: Courier;
  readonly #member: Member;
  readonly #onChange: (change: ProblemChange) => void;
  readonly #nowMs: () => number;
  readonly #tracker = new OutageTracker();
  readonly #path: string;
  /** The last error of each webhook that keeps failing. */
  readonly #errors = new Map<string, string>();
  #outbox: readonly OutboxRow[] = [];
  /**
   * Polls the peers without verifying their certificates, while the quorum is lost. A machine that was removed before
   * a rotation trusts none of them, and could otherwise not see that the cluster works. The polls carry no secret.
   */
  #unverified: Peers | null = null;
  #hasWorked = false;
  #isLoaded = false;
  #isHandingOver = false;
  #saving = Promise.resolve();

  constructor(
    member: Member,
    sender: Sender,
    onChange: (change: ProblemChange) => void,
    nowMs = (): number => performance.now(),
  ) {
    this.#member = member;
    this.#nowMs = nowMs;
    this.#onChange = onChange;
    this.#path = join(member.options.settings.dataDir, DATA_FILES.outage);
    this.courier = new Courier({
      next: (webhook) => this.#outbox.find(({ pending }) => pending.includes(webhook))?.message,
      send: (webhook, message) => sender.send(member.host.state, webhook, message),
      report: (report) => this.#record(report),
      onError: (error) => logFailure(member.options.log, error, 'cannot report the lost quorum'),
      nowMs,
    });
  }

  /** The webhooks that do not accept this node's messages, with the reason. */
  get errors(): ReadonlyMap<string, string> {
    return this.#errors;
  }

  async load(): Promise<void> {
    try {
      const { outage, outbox } = JSON.parse(await readFile(this.#path, 'utf8')) as Stored;
      this.#outbox = [...outbox];
      this.#tracker.outage = outage;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT')
        this.#member.options.log.warn(`ignoring ${this.#path}: ${errorText(error)}`);
    }
    this.#isLoaded = true;
  }

  /** Must be called in every round, with or without a quorum. */
  check(): void {
    const member = this.#member;
    if (!this.#isLoaded || !member.opened) return;
    const isWorking = member.work.condition === 'working';
    this.#hasWorked ||= isWorking;
    if (isWorking) this.close();
    if (isWorking && !this.#tracker.isActive && this.#outbox.length === 0) return;
    if (this.#isHandingOver || (isWorking && this.#beginHandover())) return;
    const loss = isWorking ? null : this.#loss();
    // A node that does not work for another reason knows neither that the quorum is lost nor that it is back.
    const isKnown = isWorking || loss !== null;
    const { change, message } = isKnown ? this.#tracker.step(loss, this.#nowMs(), Date.now()) : {};
    const webhooks = configuredWebhooks(member.host.state).map(({ urlSecret }) => urlSecret);
    if (message !== undefined) this.#outbox = [...this.#outbox, { message, pending: webhooks }].slice(-QUEUE_MAX_COUNT);
    const isPruned = this.#prune(webhooks);
    if (change !== undefined || message !== undefined || isPruned) this.#save();
    if (change !== undefined) this.#onChange(change);
    this.courier.run(webhooks);
  }

  close(): void {
    this.#unverified?.close();
    this.#unverified = null;
  }

  /**
   * If the network itself was down, each node has a message that it could not deliver. These go into the log once the quorum is
   * back, where they become one message, whose end the leader reports. Returns false if there is no such message.
   */
  #beginHandover(): boolean {
    const { host, options } = this.#member;
    const { outage } = this.#tracker;
    const row = this.#outbox.find(({ message }) => message.id === outage?.id);
    if (outage === null || row === undefined || row.pending.length < configuredWebhooks(host.state).length)
      return false;
    const handOver = async (): Promise<void> => {
      // An attempt that is under way may still succeed.
      await this.courier.settled();
      if (!this.#outbox.includes(row)) return;
      await host.proposeOwn({ type: 'cluster.problems', lasting: [outage.problem], ended: [] });
      this.#outbox = this.#outbox.filter((other) => other !== row);
      this.#tracker.outage = null;
      this.#save();
    };
    this.#isHandingOver = true;
    void handOver()
      .catch((error: unknown) => logFailure(options.log, error, 'cannot record the lost quorum'))
      .finally(() => (this.#isHandingOver = false));
    return true;
  }

  #loss(): Loss | null {
    const member = this.#member;
    const { stopping, removed } = member.conditions();
    if (stopping || removed) return null;
    const { items } = member.service('problems').list();
    const problem = items.find(({ code, severity }) => code === 'no-quorum' && severity !== 'planned');
    if (problem === undefined) return null;
    const { nodeId, state } = member.host;
    const unverified = (this.#unverified ??= new Peers(
      () => member.peerApis(),
      member.options.tls,
      () => false,
      { rejectUnauthorized: false },
    ));
    const viewOf = (id: string) => {
      const view = member.peers.view(id);
      return view.reachable || !unverified.view(id).current ? view : unverified.view(id);
    };
    return {
      problem,
      hasJustStarted: !this.#hasWorked,
      unheld: items.flatMap(({ code, severity, subject }) =>
        code === 'address-without-holder' && severity === 'critical' ? subject : [],
      ),
      self: { id: nodeId, appliedIndex: state.meta.index, logTimeMs: state.meta.logTimeMs },
      peers: member.peerApis().map(({ id }) => [id, viewOf(id)]),
    };
  }

  /** Removes the messages that are too old or that no webhook waits for. Returns true if there were any. */
  #prune(webhooks: readonly string[]): boolean {
    const { length } = this.#outbox;
    this.#outbox = this.#outbox.filter(
      ({ message, pending }) =>
        Date.now() - message.timeMs < MESSAGE_KEPT_MS && pending.some((name) => webhooks.includes(name)),
    );
    if (this.#outbox.length === 0) this.#errors.clear();
    return this.#outbox.length < length;
  }

  async #record({ webhook, id, error, isDropped }: DeliveryReport): Promise<void> {
    if (error === null) this.#errors.delete(webhook);
    else if (this.#errors.get(webhook) !== error) {
      this.#errors.set(webhook, error);
      this.#member.options.log.warn({ webhook }, `cannot deliver the message about the quorum: ${error}`);
    }
    if (error !== null && !isDropped) return;
    this.#outbox = this.#outbox.map((row) =>
      row.message.id === id ? { ...row, pending: row.pending.filter((name) => name !== webhook) } : row,
    );
    this.#save();
  }

  /** Resolves when the file is up to date. */
  saved(): Promise<void> {
    return this.#saving;
  }

  /** Deliveries never wait for this, because a disk that hangs or is full may be why the quorum was lost. */
  #save(): void {
    const write = async (): Promise<void> => {
      const stored: Stored = { outage: this.#tracker.outage, outbox: this.#outbox };
      if (stored.outage === null && stored.outbox.length === 0) return rm(this.#path, { force: true });
      await writeFile(`${this.#path}.new`, JSON.stringify(stored), { mode: 0o600, flush: true });
      await rename(`${this.#path}.new`, this.#path);
    };
    this.#saving = this.#saving.then(write).catch((error: unknown) => {
      this.#member.options.log.warn(`a restart may repeat the message about the quorum: ${errorText(error)}`);
    });
  }
}
