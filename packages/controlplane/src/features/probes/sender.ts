/** Sends one probe through a listener of this node, and compares the response with what the app expects. */
import { randomBytes } from 'node:crypto';
import type { ProbeCommand, ProbeDestination, ProbeOutcome, ProbeReply, ProbeReport } from '@flotilla/shared';
import { PROBE_DEFAULT_STATUS, requiresClientCertificate } from '@flotilla/shared/apps';
import type { NodeServices } from '../../node/feature.ts';
import { probeUrl, type ProbePlan } from '../apps/index.ts';
import { secretReader } from '../configuration/index.ts';
import { type VisitedPage, visitPage } from '../health/index.ts';
import { parseHeaders } from './headers.ts';
import { PROBE_TIMEOUT_MS, THREAD_TIMEOUT_MS } from './limits.ts';

const TOKEN_BYTES = 16;

type Judgment = Pick<ProbeOutcome, 'result' | 'detail'> & Partial<Pick<ProbeOutcome, 'status' | 'route' | 'pool'>>;

const NO_ROUTE = 'no route of the app gets it';
const IN_MAINTENANCE: Judgment = { result: 'paused', detail: 'the app is in maintenance' };
const NOT_SERVING: Judgment = { result: 'unsent', detail: 'the node does not serve its listener' };

export class Sender {
  readonly #node: NodeServices;
  readonly #awaited = new Map<number, (reply: ProbeReply | null) => void>();
  #lastId = 0;

  constructor(node: NodeServices) {
    this.#node = node;
    node.publisher.subscribe({ onProbeReply: (reply) => this.#awaited.get(reply.id)?.(reply) });
  }

  /** Returns null if the probe's route does not lead to the backend of `destination`. */
  async send(plan: ProbePlan, destination: ProbeDestination | null): Promise<ProbeOutcome | null> {
    const { publisher, api, settings } = this.#node;
    const served = (): number => Math.min(publisher.activeRevision, api.host().revision);
    const before = served();
    const judgment = await this.#judge(plan, destination);
    if (judgment === null) return null;
    const isForServer = typeof destination?.backend === 'string';
    const { result, route = null } = judgment;
    return {
      ...{ id: plan.id, app: plan.app, url: probeUrl(settings, plan), status: null, route, pool: null },
      ...judgment,
      // A new server is not to blame for a lost route or a failed handshake.
      result: isForServer && result === 'failed' && route === null ? 'unsent' : result,
      // A change during the request may have caused its failure, but is not proven by its success.
      revision: result === 'passed' ? before : served(),
    };
  }

  async #judge(plan: ProbePlan, destination: ProbeDestination | null): Promise<Judgment | null> {
    const { probe, listener, routes, host } = plan;
    const { settings } = this.#node;
    const isForServer = typeof destination?.backend === 'string';
    if (listener === undefined) return { result: 'failed', detail: NO_ROUTE };
    if (plan.isClosed && !isForServer) return IN_MAINTENANCE;
    if (plan.awaitsCertificate) return { result: 'paused', detail: 'its first certificate is not issued yet' };
    if (requiresClientCertificate(listener.tls))
      return { result: 'invalid', detail: `listener ${listener.name} requires a client certificate` };
    const headers = this.#headersOf(plan);
    if (typeof headers === 'string') return { result: 'invalid', detail: `secret ${probe.headersSecret} ${headers}` };

    const id = ++this.#lastId;
    const token = randomBytes(TOKEN_BYTES).toString('hex');
    const connection = {
      token,
      listener: listener.name,
      port: listener.port + settings.portOffset,
      routes,
      destination,
    };
    const opened = await this.#call({ type: 'open-probe', id, connection });
    if (opened?.type !== 'probe-opened' || opened.port === null) return NOT_SERVING;
    const page = await visitPage({
      ...{ port: opened.port, token, headers, path: probe.path, text: probe.text, timeoutMs: PROBE_TIMEOUT_MS },
      authority: new URL(probeUrl(settings, plan)).host,
      tls: listener.tls && { host, checksCertificate: !isForServer },
    });
    const closed = await this.#call({ type: 'close-probe', id });
    if (closed?.type !== 'probe-closed' || page === null) return NOT_SERVING;
    const { report } = closed;
    if (report.isElsewhere) return null;
    const route = report.route === '' ? null : `${listener.name}/${report.route}`;
    return { ...compare(plan, page, report), status: page.status, route, pool: report.pool || null };
  }

  #headersOf({ probe: { headersSecret: name }, mayUseSecret }: ProbePlan): Record<string, string> | string {
    if (name === undefined) return {};
    const { api } = this.#node;
    if (!mayUseSecret) return 'is no longer allowed for the app';
    const stored = api.host().state.secrets.get(name);
    const value = stored === undefined ? null : secretReader(api.sealing.keyring)(stored);
    return value === null ? 'is missing, or cannot be decrypted' : parseHeaders(value);
  }

  /** Returns null if the thread does not reply. */
  #call(command: ProbeCommand): Promise<ProbeReply | null> {
    const { promise, resolve } = Promise.withResolvers<ProbeReply | null>();
    const timer = setTimeout(resolve, THREAD_TIMEOUT_MS, null).unref();
    this.#awaited.set(command.id, resolve);
    this.#node.publisher.postProbe(command);
    return promise.finally(() => {
      clearTimeout(timer);
      this.#awaited.delete(command.id);
    });
  }
}

function compare({ probe }: ProbePlan, page: VisitedPage, { route, reason }: ProbeReport): Judgment {
  const { status, failure, hasText } = page;
  const { status: expected = PROBE_DEFAULT_STATUS } = probe;
  const failed = (detail: string): Judgment => ({ result: 'failed', detail });
  if (status === null) return failed(failure ?? 'no response');
  const got = `status ${status}${reason === '' ? '' : ` (${reason})`}`;
  if (route === '') return failed(reason === 'no-route' ? NO_ROUTE : got);
  if (status !== expected) return reason === 'maintenance' ? IN_MAINTENANCE : failed(`${got} instead of ${expected}`);
  if (failure !== null) return failed(`${got}, but the body is incomplete`);
  return hasText ? { result: 'passed', detail: got } : failed(`${got}, but the body lacks the expected text`);
}
