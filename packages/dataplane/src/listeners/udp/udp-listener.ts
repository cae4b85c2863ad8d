/**
 * A UDP listener on one proxy thread, fed by the sockets in `udp-endpoint.ts`. Each combination of client address,
 * client port and local address gets a session with its own socket to one backend.
 *
 * SO_REUSEPORT hashes addresses and ports, so a client stays on one thread. A session ends when it is idle, has all its
 * expected replies, or is evicted (`udp-budget.ts`). With `udp.responses: 0` there are no sessions, and all clients
 * share one socket per backend.
 */
import { AccessList, CLIENT_DENIED } from '../../base/access-list.ts';
import { CLIENT_BLOCKED } from '../../base/blocks.ts';
import type { DataplaneContext } from '../../base/context.ts';
import type { Timer } from '../../base/timers.ts';
import type { DropReason, ListenerStats } from '../../metrics/stats-recorder.ts';
import { canonicalAddress, clientNetwork } from '../../routing/address.ts';
import type { ListenerTable, RouteTable } from '../../routing/table.ts';
import { outcomeOf } from '../../upstream/ending.ts';
import { recordOutcome } from '../../upstream/outcome.ts';
import { isWithdrawn } from '../../upstream/selector.ts';
import type { DatagramPeer } from '../../wire/datagram-socket.ts';
import type { Admission } from '../admission.ts';
import { UDP_ESTABLISHED_MS, UDP_LINGER_MS, UDP_REPLY_DUE_MS, UDP_SHARED_SOCKET_MS } from '../limits.ts';
import type { ListenerEnvironment } from '../tcp/stream-listener.ts';
import { logRefusal, logStream } from '../stream-log.ts';
import { budgetOf, type UdpBudget } from './udp-budget.ts';
import { chooseTarget, FITNESS, fitnessOf, type UdpClient, type UdpTarget } from './udp-target.ts';
import { UdpUpstream, type UpstreamFailure } from './udp-upstream.ts';

/** The traffic between a client and one backend. It is counted as one request, with one access log entry. */
interface Traffic {
  readonly target: UdpTarget;
  readonly startedMs: number;
  bytesIn: number;
  bytesOut: number;
  /** True if the backend has refused a datagram, or its reply is overdue. */
  hasFailed?: boolean;
}

interface Flow extends Traffic {
  readonly upstream: UdpUpstream;
  sentCount: number;
  repliesCount: number;
  /** Null unless the listener expects replies. */
  readonly replyDue: Timer | null;
  hasFailed: boolean;
}

interface SharedSocket {
  readonly upstream: UdpUpstream;
  /** The target of the latest datagram, whose route may be newer than the socket. */
  target: UdpTarget;
  sentCount: number;
}

export interface UdpSession extends UdpClient {
  readonly listener: UdpListener;
  readonly peer: DatagramPeer;
  readonly onEnd: () => void;
  readonly idle: Timer;
  /** The address or network that counts toward the per-client limit. */
  readonly network: string;
  /** Replaced when the session moves to another backend. */
  flow: Flow;
}

export class UdpListener {
  readonly name: string;
  readonly stats: ListenerStats;
  readonly #context: DataplaneContext;
  readonly #admission: Admission;
  readonly #sessions = new Set<UdpSession>();
  readonly #budget: UdpBudget;
  /** The sockets for one-way datagrams, by backend and port. */
  readonly #shared = new Map<string, SharedSocket>();
  readonly #lingering = new Set<UdpUpstream>();
  readonly #access = new AccessList();
  #table: ListenerTable;
  #removed = false;

  constructor(table: ListenerTable, environment: ListenerEnvironment) {
    this.name = table.spec.name;
    this.#context = environment.context;
    this.stats = this.#context.stats.listener(this.name);
    this.#admission = environment.admission;
    this.#budget = budgetOf(environment);
    this.#table = table;
  }

  update(table: ListenerTable): string {
    this.#table = table;
    if (this.#access.update(table.spec))
      for (const session of this.#sessions) {
        if (this.#access.admits(session.client)) continue;
        this.#countError(CLIENT_DENIED, session.flow.target.route);
        this.#end(session, CLIENT_DENIED);
      }
    return '';
  }

  closeBlocked(): void {
    for (const session of this.#sessions) {
      if (this.#context.blocks?.has(session.client) !== true) continue;
      this.stats.error(CLIENT_BLOCKED);
      this.#end(session, CLIENT_BLOCKED);
    }
  }

  table(): ListenerTable {
    return this.#table;
  }

  get connectionCount(): number {
    return this.#sessions.size;
  }

  /** Rejects new clients. Existing sessions continue. */
  stopAccepting(): void {
    this.#removed = true;
  }

  resumeAccepting(): void {
    this.#removed = false;
  }

  /** Does nothing: UDP cannot ask a client to reconnect, so sessions continue until the drain deadline. */
  closeConnections(): void {}

  destroyConnections(): number {
    const count = this.#sessions.size;
    for (const session of this.#sessions) {
      this.#countError('drain-deadline', session.flow.target.route);
      this.#end(session);
    }
    for (const { upstream } of this.#shared.values()) upstream.close();
    for (const upstream of this.#lingering) upstream.close();
    this.#shared.clear();
    return count;
  }

  /** Forwards a datagram that has no session. Returns its new session, unless it needs none or was dropped. */
  accept(datagram: Buffer, peer: DatagramPeer, port: number, onEnd: () => void): UdpSession | null {
    if (this.#removed) return this.#drop('no-listener');
    const client = canonicalAddress(peer.ip);
    if (this.#context.blocks?.has(client) === true) return this.#refuse(client, CLIENT_BLOCKED, null);
    if (!this.#access.admits(client)) return this.#refuse(client, CLIENT_DENIED, null);
    const { maxConnections, timeouts, udp } = this.#table.spec;
    if (udp?.responses === 0) return this.#forwardOneWay(datagram, { client, port });
    // RFC 768 allows source port 0, but no reply can be sent to it.
    if (peer.port === 0) return this.#drop('source-port-zero');
    if (this.#context.memory.pressure === 'refusing') return this.#refuse(client, 'overload', null);
    if (this.#sessions.size >= this.#admission.share(maxConnections))
      return this.#refuse(client, 'max-connections', null);
    const target = this.#choose({ client, port });
    if (target === null) return null;
    const network = clientNetwork(client);
    if (!this.#admission.enterClient(this.#table.spec, network)) {
      this.#context.limitCounters.connectionRefused(this.name, network);
      return this.#refuse(client, 'max-connections-per-client', target.route);
    }
    if (!this.#budget.makeRoom()) {
      this.#admission.leaveClient(this.name, network);
      return this.#refuse(client, 'no-socket', target.route);
    }
    const idle = this.#context.timers.after(timeouts.udpIdleMs, () => {
      this.#checkReplied(session.flow);
      this.#end(session);
    });
    const flow = this.#openFlow(target, () => session);
    const session: UdpSession = { listener: this, peer, onEnd, idle, client, port, network, flow };
    this.stats.open++;
    this.#sessions.add(session);
    this.#send(session, datagram);
    return session;
  }

  forward(session: UdpSession, datagram: Buffer): void {
    const { udp } = this.#table.spec;
    if (udp?.responses === 0) {
      this.#end(session);
      this.#forwardOneWay(datagram, session);
      return;
    }
    const { target, repliesCount } = session.flow;
    const fitness = fitnessOf(this.#context, this.#table, target, udp === undefined && repliesCount > 0);
    if (fitness !== FITNESS.good) {
      const next = chooseTarget(this.#context, this.#table, session);
      if (typeof next !== 'string') {
        // Otherwise each datagram would move the session between equally unusable backends.
        if (
          fitnessOf(this.#context, this.#table, next, false) > fitness &&
          next.backend.runtime !== target.backend.runtime
        )
          this.#move(session, next);
      } else if (fitness === FITNESS.gone) {
        this.#refuse(session.client, next, target.route);
        return this.#end(session, 'backend-down');
      }
    }
    this.#send(session, datagram);
  }

  #choose(client: UdpClient): UdpTarget | null {
    const target = chooseTarget(this.#context, this.#table, client, this.#blame);
    return typeof target === 'string' ? this.#refuse(client.client, target, this.#table.matchSni('')) : target;
  }

  #forwardOneWay(datagram: Buffer, from: UdpClient): null {
    const target = this.#choose(from);
    if (target === null) return null;
    const key = `${target.backend.runtime.key}|${target.port}`;
    const shared = this.#shared.get(key) ?? this.#openShared(key, target);
    if (shared === null) return this.#refuse(from.client, 'no-socket', target.route);
    shared.target = target;
    shared.sentCount++;
    shared.upstream.send(datagram);
    this.stats.bytesIn += datagram.length;
    this.#record(from.client, { target, startedMs: this.#context.nowMs(), bytesIn: datagram.length, bytesOut: 0 }, '');
    return null;
  }

  #openShared(key: string, target: UdpTarget): SharedSocket | null {
    if (!this.#budget.makeRoom()) return null;
    const openedMs = this.#context.nowMs();
    const expiry = this.#context.timers.after(UDP_SHARED_SOCKET_MS, () => {
      if (this.#shared.get(key) !== shared) return;
      this.#shared.delete(key);
      this.#linger(upstream);
    });
    const upstream = new UdpUpstream(this.#budget, target.backend.host, target.port, {
      replied: () => this.#drop('unexpected-reply'),
      dropped: this.#drop,
      failed: (reason) => {
        expiry.cancel();
        if (this.#shared.get(key) === shared) this.#shared.delete(key);
        this.#suspect(target, reason);
        if (reason !== 'backend-unreachable') return;
        // Hosts send only about one ICMP error per second, so on a new socket it stands for all datagrams so far.
        const lostCount = this.#context.nowMs() - openedMs < UDP_ESTABLISHED_MS ? shared.sentCount : 1;
        this.stats.route(shared.target.route).backendFailed(target.backend.pool, lostCount);
        this.stats.backend(target.backend.pool, target.backend.id).failed(reason, lostCount);
      },
    });
    const shared: SharedSocket = { upstream, target, sentCount: 0 };
    this.#shared.set(key, shared);
    return shared;
  }

  #openFlow(target: UdpTarget, session: () => UdpSession): Flow {
    const upstream = new UdpUpstream(this.#budget, target.backend.host, target.port, {
      replied: (reply) => this.#reply(session(), flow, reply),
      dropped: this.#drop,
      failed: (reason) => {
        this.#suspect(target, reason);
        if (session().flow !== flow) return;
        this.stats.error(reason);
        if (reason === 'backend-unreachable') this.#countFailed(flow);
        // The client's next datagram starts a new session, which can go to another backend.
        this.#end(session(), reason);
      },
    });
    const startedMs = this.#context.nowMs();
    const replyDue =
      this.#table.spec.udp === undefined
        ? null
        : this.#context.timers.after(UDP_REPLY_DUE_MS, () => this.#checkReplied(flow));
    const flow: Flow = {
      target,
      upstream,
      startedMs,
      bytesIn: 0,
      bytesOut: 0,
      sentCount: 0,
      repliesCount: 0,
      replyDue,
      hasFailed: false,
    };
    target.backend.runtime.begin();
    return flow;
  }

  #checkReplied(flow: Flow): void {
    if (flow.replyDue !== null && flow.repliesCount === 0) this.#countFailed(flow);
  }

  #countFailed(flow: Flow): void {
    if (!flow.hasFailed) this.stats.route(flow.target.route).backendFailed(flow.target.backend.pool);
    flow.hasFailed = true;
  }

  readonly #blame = (route: RouteTable, pool: string): void => this.stats.route(route).blame(pool);

  #send(session: UdpSession, datagram: Buffer): void {
    const { flow } = session;
    this.stats.bytesIn += datagram.length;
    flow.bytesIn += datagram.length;
    flow.sentCount++;
    flow.upstream.send(datagram);
    this.#markUsed(session);
  }

  #reply(session: UdpSession, flow: Flow, reply: Buffer): void {
    this.stats.bytesOut += reply.length;
    session.peer.send(reply);
    if (flow !== session.flow) return;
    flow.bytesOut += reply.length;
    flow.repliesCount++;
    const { udp } = this.#table.spec;
    if (udp !== undefined && flow.repliesCount >= flow.sentCount * udp.responses) this.#end(session);
    // A backend that is gone can still deliver its last replies, but must not keep the session open with them.
    else if (fitnessOf(this.#context, this.#table, flow.target, true) !== FITNESS.gone) this.#markUsed(session);
  }

  #markUsed({ idle, flow }: UdpSession): void {
    const { timers } = this.#context;
    timers.restart(idle, this.#table.spec.timeouts.udpIdleMs);
    this.#budget.markUsed(
      flow.upstream,
      flow.repliesCount === 0 || this.#context.nowMs() - flow.startedMs < UDP_ESTABLISHED_MS,
    );
  }

  #move(session: UdpSession, target: UdpTarget): void {
    const previous = session.flow;
    session.flow = this.#openFlow(target, () => session);
    previous.replyDue?.cancel();
    previous.target.backend.runtime.end();
    this.#record(session.client, previous, 'session-moved');
    if (this.#budget.isFull) previous.upstream.close();
    else this.#linger(previous.upstream);
  }

  #linger(upstream: UdpUpstream): void {
    this.#budget.markUsed(upstream, true);
    this.#lingering.add(upstream);
    this.#context.timers.after(UDP_LINGER_MS, () => {
      this.#lingering.delete(upstream);
      upstream.close();
    });
  }

  #suspect({ backend, port }: UdpTarget, reason: UpstreamFailure): void {
    // Any client can send to a port of a range that the backend does not use at the moment.
    if (reason === 'backend-unreachable' && port === backend.port)
      recordOutcome(this.#context, backend, reason, { suspectMs: this.#table.spec.timeouts.udpIdleMs });
  }

  readonly #drop = (reason: DropReason, count = 1): null => {
    this.#context.stats.dropped(this.name, reason, count);
    return null;
  };

  #refuse(client: string, reason: DropReason, route: RouteTable | null): null {
    logRefusal(this.#context, this.#table.spec, client, reason);
    this.#countError(reason, route);
    return this.#drop(reason);
  }

  #countError(reason: string, route: RouteTable | null): void {
    this.stats.error(reason);
    if (route !== null) this.stats.route(route).streamError(outcomeOf({ phase: 'stream', reason }));
  }

  #record(client: string, { target, startedMs, bytesIn, bytesOut, hasFailed }: Traffic, reason: string): void {
    const { backend, route } = target;
    const isUnanswered = reason === '' && hasFailed === true && bytesOut === 0;
    const outcome = outcomeOf({
      phase: 'stream',
      reason: isUnanswered ? 'upstream-timeout' : reason,
      isWithdrawn: reason !== '' && isWithdrawn(this.#context, backend),
    });
    this.stats.request(backend.pool, backend.id, 0, this.#context.nowMs() - startedMs).attempt(outcome);
    this.stats.route(route).request(backend.pool, 0, 0);
    const ended = {
      client,
      serverName: '',
      reason,
      outcome,
      pool: backend.pool,
      backend: backend.id,
      startedMs,
      bytesIn,
      bytesOut,
    };
    logStream(this.#context, this.#table.spec, ended);
  }

  #end(session: UdpSession, reason = ''): void {
    if (!this.#sessions.delete(session)) return;
    const { flow } = session;
    session.idle.cancel();
    flow.replyDue?.cancel();
    flow.upstream.close();
    flow.target.backend.runtime.end();
    this.#admission.leaveClient(this.name, session.network);
    this.stats.open--;
    this.#record(session.client, flow, reason);
    session.onEnd();
  }
}
