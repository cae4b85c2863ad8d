/** Reads the reports of all sites and connects to the public addresses of the others, and records the results. */
import { Agent } from 'node:https';
import { errorText, formatHostPort } from '@flotilla/shared';
import { sendRequest } from '@flotilla/shared/runtime';
import { networkErrorText } from '../../rpc/network-error.ts';
import { probeConnection } from '../health/index.ts';
import { type SiteKey, TLS_OPTIONS } from './keys.ts';
import type { Knowledge } from './knowledge.ts';
import {
  CONNECT_TIMEOUT_INTERVALS,
  MESSAGE_MAX_BYTES,
  READER_HEADER,
  REPORT_PATH,
  REPORT_TIMEOUT_INTERVALS,
  TICK_MS,
} from './limits.ts';
import { parseMessage } from './message.ts';
import type { Check } from './plan.ts';

interface Progress {
  startedMs: number;
  passedMs: number;
  /** Why the last attempt failed, or an empty text. */
  error: string;
}

export class Checker {
  readonly #knowledge: Knowledge;
  readonly #cluster: string;
  /** The entries of an earlier plan are collected with it. */
  readonly #progress = new WeakMap<Check, Progress>();
  #agent: Agent | null = null;
  #identity: string | undefined;

  constructor(knowledge: Knowledge, cluster: string) {
    this.#knowledge = knowledge;
    this.#cluster = cluster;
  }

  setKey(key: SiteKey | undefined): void {
    if (key?.identity === this.#identity) return;
    this.close();
    this.#identity = key?.identity;
    if (key === undefined) return;
    this.#agent = new Agent({
      ...TLS_OPTIONS,
      keepAlive: true,
      maxCachedSessions: 0,
      pskCallback: () => key,
      // A server that does not know the key can offer a certificate instead, and any public CA would vouch for that.
      checkServerIdentity: (_host, { raw }) => (raw === undefined ? undefined : new Error('it is not a location')),
    });
  }

  /** Starts the checks that are due. Must be called at each tick. */
  run(nowMs: number): void {
    const { servers, site } = this.#knowledge.plan;
    for (const check of servers) if (this.#isDue(check, nowMs)) void this.#read(check);
    for (const check of this.#knowledge.addressChecks)
      if (check.site !== site && this.#isDue(check, nowMs) && this.#isReported(check)) this.#connect(check);
  }

  /** Only a port that the site has reported is checked. */
  #isReported({ site, port }: Check): boolean {
    const { names = {} } = this.#knowledge.report(site)?.report ?? {};
    return Object.values(names).some(({ checkPort }) => checkPort === port);
  }

  /** Reads all reports now. Resolves when each site has responded, or when all of its name servers have failed. */
  async readAll(): Promise<void> {
    const bySite = Map.groupBy(this.#knowledge.plan.servers, ({ site }) => site);
    const readSite = (servers: readonly Check[]) =>
      Promise.any(servers.map(async (check) => (await this.#read(check)) || Promise.reject(new Error('no report'))));
    await Promise.allSettled(Array.from(bySite.values(), readSite));
  }

  /** Whether this node has recently read a report from the site itself. */
  reaches(site: string, nowMs: number): boolean {
    const { plan, freshMs } = this.#knowledge;
    return plan.servers.some((check) => check.site === site && nowMs - this.#progressOf(check).passedMs <= freshMs);
  }

  /** Describes the name servers of a site whose report this node has not been able to read for some time. */
  errors(site: string, nowMs: number): string[] {
    const { plan, freshMs } = this.#knowledge;
    return plan.servers.flatMap((check) => {
      const { error, passedMs } = this.#progressOf(check);
      const isFailing = check.site === site && error !== '' && nowMs - passedMs > freshMs;
      return isFailing ? `${formatHostPort({ host: check.address, port: check.port })}: ${error}` : [];
    });
  }

  close(): void {
    this.#agent?.destroy();
    this.#agent = null;
  }

  #progressOf(check: Check): Progress {
    return this.#progress.getOrInsertComputed(check, () => ({ startedMs: -Infinity, passedMs: -Infinity, error: '' }));
  }

  /** While a failure is in doubt, the check runs twice as often, and without waiting for the previous attempt. */
  #isDue(check: Check, nowMs: number): boolean {
    const { plan, freshMs } = this.#knowledge;
    const { startedMs, passedMs } = this.#progressOf(check);
    const isInDoubt = passedMs < startedMs && nowMs - passedMs <= freshMs;
    return nowMs - startedMs >= plan.intervalMs / (isInDoubt ? 2 : 1) - TICK_MS / 2;
  }

  /** Returns the start time, and a function that records the result. */
  #begin(check: Check): readonly [startedMs: number, end: (error: string) => void] {
    const progress = this.#progressOf(check);
    const startedMs = (progress.startedMs = performance.now());
    const end = (error: string): void => {
      progress.error = error;
      if (error === '') progress.passedMs = Math.max(progress.passedMs, startedMs);
      // Reaching the own site says nothing about whether others can.
      if (check.site !== this.#knowledge.plan.site) this.#knowledge.noteCheck(check.key, error === '', startedMs);
    };
    return [startedMs, end];
  }

  #connect(check: Check): void {
    const [, end] = this.#begin(check);
    const timeoutMs = Math.round(CONNECT_TIMEOUT_INTERVALS * this.#knowledge.plan.intervalMs);
    probeConnection({ host: check.address, port: check.port, timeoutMs }, ({ ok, detail }) => end(ok ? '' : detail));
  }

  async #read(check: Check): Promise<boolean> {
    const agent = this.#agent;
    if (agent === null) return false;
    const [startedMs, end] = this.#begin(check);
    const { plan } = this.#knowledge;
    const signal = AbortSignal.timeout(REPORT_TIMEOUT_INTERVALS * plan.intervalMs);
    try {
      const url = `https://${formatHostPort({ host: check.address, port: check.port })}${REPORT_PATH}`;
      const request = {
        method: 'GET',
        headers: { [READER_HEADER]: plan.site },
        agent,
        signal,
        responseMaxBytes: MESSAGE_MAX_BYTES,
      };
      const { status, text } = await sendRequest(url, request);
      if (status !== 200) throw new Error(status === 503 ? 'its control thread hangs' : `status ${status}`);
      const message = parseMessage(text);
      const { site, cluster } = message.gossip.own;
      if (site !== check.site) throw new Error(`this is a node of location ${site}; check steering.site there`);
      if (site === plan.site && cluster !== this.#cluster) throw new Error(OTHER_CLUSTER);
      this.#knowledge.merge(message, startedMs);
      end('');
      return true;
    } catch (error) {
      end(signal.aborted ? 'no response' : readErrorText(error));
      return false;
    }
  }
}

export const OTHER_CLUSTER = 'another cluster is this location; check steering.site';

function readErrorText(error: unknown): string {
  const isTlsError = /SSL routines|SSL alert/.test(errorText(error));
  return isTlsError
    ? 'the TLS handshake failed; check that both locations have the same secret'
    : networkErrorText(error);
}
