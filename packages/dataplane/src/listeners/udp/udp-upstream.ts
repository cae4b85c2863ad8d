/** A UDP socket to one backend. It is connected, so that the kernel drops datagrams from other sources. */
import { isIP } from 'node:net';
import { isLocalShortage } from '@flotilla/shared/runtime';
import type { DropReason } from '../../metrics/stats-recorder.ts';
import { type DatagramLink, type LinkEvents, openDatagramLink } from '../../wire/datagram-link.ts';
import { UDP_WAITING_ENTRY_BYTES } from '../limits.ts';
import type { Evictable, UdpBudget } from './udp-budget.ts';

export type UpstreamFailure = 'backend-unreachable' | 'no-socket' | 'session-evicted';

export interface UpstreamUser {
  replied(datagram: Buffer): void;
  dropped(reason: DropReason, count: number): void;
  /** The socket has closed itself. */
  failed(reason: UpstreamFailure): void;
}

/** Errors that concern one datagram and say nothing about the backend. */
const DATAGRAM_ERRORS = new Set(['EMSGSIZE', 'ENOBUFS', 'ENOMEM', 'EPERM', 'ECANCELED']);

export class UdpUpstream implements Evictable, LinkEvents {
  readonly #budget: UdpBudget;
  readonly #user: UpstreamUser;
  readonly #port: number;
  /** Datagrams queued until the socket is connected. */
  readonly #waiting: Buffer[] = [];
  #link: DatagramLink | null = null;
  /** The address for the second and last attempt to open the socket. */
  #retryIp: string | null = null;
  /** Set only if the backend has a host name. */
  #resolvedIp: string | null = null;
  #isClosed = false;

  /** `user` is never called before the constructor returns. */
  constructor(budget: UdpBudget, host: string, port: number, user: UpstreamUser) {
    this.#budget = budget;
    this.#user = user;
    this.#port = port;
    budget.acquire();
    if (isIP(host) === 0)
      void budget.resolver.resolve(host, port).then(
        (ip) => this.#connect((this.#resolvedIp = ip)),
        () => this.#fail('no-socket'),
      );
    else process.nextTick(() => this.#connect(host));
  }

  send(datagram: Buffer): void {
    if (this.#link !== null) {
      if (!this.#link.send(datagram)) this.#user.dropped('send-queue-full', 1);
    } else if (this.#budget.mayWait) {
      this.#budget.waitingBytes += datagram.length + UDP_WAITING_ENTRY_BYTES;
      this.#waiting.push(datagram);
    } else this.#user.dropped('connect-queue-full', 1);
  }

  evict(): void {
    this.#fail('session-evicted');
  }

  /** `reason` is counted for the datagrams that still wait. */
  close(reason: DropReason = 'session-ended'): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    const unsentCount = this.#takeWaiting().length;
    if (unsentCount > 0) this.#user.dropped(reason, unsentCount);
    this.#link?.close();
    this.#budget.release(this);
  }

  opened(link: DatagramLink): void {
    if (this.#isClosed) return link.close();
    this.#link = link;
    for (const datagram of this.#takeWaiting()) this.send(datagram);
  }

  notOpened(error: NodeJS.ErrnoException): void {
    // Unlike TCP, UDP never reports a lack of ports as EADDRNOTAVAIL.
    if (error.code === 'EADDRNOTAVAIL' || !isLocalShortage(error)) return this.#fail('backend-unreachable');
    const ip = this.#retryIp;
    this.#retryIp = null;
    if (ip !== null && this.#budget.evictOldest(this)) openDatagramLink(ip, this.#port, this);
    else this.#fail('no-socket');
  }

  received(datagram: Buffer): void {
    this.#user.replied(datagram);
  }

  lost({ code = '', syscall = '' }: NodeJS.ErrnoException): void {
    if (DATAGRAM_ERRORS.has(code)) return this.#user.dropped('send-failed', 1);
    // A send that reports the ICMP error of an earlier datagram does not send its own either.
    this.#user.dropped('backend-unreachable', syscall.startsWith('send') && code === 'ECONNREFUSED' ? 2 : 1);
    this.#fail('backend-unreachable');
  }

  overflowed(count: number): void {
    this.#user.dropped('reply-buffer-full', count);
  }

  #connect(ip: string | null): void {
    if (this.#isClosed) return;
    if (ip === null) return this.#fail('backend-unreachable');
    this.#retryIp = ip;
    openDatagramLink(ip, this.#port, this);
  }

  #takeWaiting(): Buffer[] {
    const waiting = this.#waiting.splice(0);
    for (const { length } of waiting) this.#budget.waitingBytes -= length + UDP_WAITING_ENTRY_BYTES;
    return waiting;
  }

  #fail(reason: UpstreamFailure): void {
    if (this.#isClosed) return;
    if (reason === 'backend-unreachable' && this.#resolvedIp !== null)
      this.#budget.resolver.markUnreachable(this.#resolvedIp, this.#port);
    this.close(reason === 'session-evicted' ? 'session-ended' : reason);
    this.#user.failed(reason);
  }
}
