/** The base class of HTTP/1.1 and HTTP/2 client connections. It describes the client and its listener to requests. */
import { type Accepted, proxiedAddresses, type ProxiedAddresses, type TlsIdentity } from '../base/connection.ts';
import type { Probe } from '../base/probe.ts';
import type { Field } from '../message/field.ts';
import type { ListenerStats } from '../metrics/stats-recorder.ts';
import { engineOf, type HttpEngine } from '../request/engine.ts';
import type { ListenerTable } from '../routing/table.ts';
import { clientCertificateField } from './client-certificate-field.ts';

export class HttpConnection {
  readonly remoteAddress: string;
  readonly scheme: 'http' | 'https';
  readonly certificateField: Field | null;
  readonly stats: ListenerStats;
  readonly engine: HttpEngine;
  readonly probe: Probe | null;
  cutReason = '';
  protected readonly accepted: Accepted;

  constructor(accepted: Accepted) {
    this.accepted = accepted;
    this.remoteAddress = accepted.endpoints.clientIp;
    this.scheme = accepted.tls === null ? 'http' : 'https';
    this.certificateField = clientCertificateField(accepted.tls);
    this.stats = accepted.listener.stats;
    this.engine = engineOf(accepted.context);
    this.probe = accepted.probe ?? null;
  }

  get tls(): TlsIdentity | null {
    return this.accepted.tls;
  }

  endKeepAlive(): void {
    this.accepted.hasMoved = true;
  }

  listener(): ListenerTable {
    return this.accepted.listener.table();
  }

  addresses(): ProxiedAddresses {
    return proxiedAddresses(this.accepted.endpoints);
  }

  destroy(reason = ''): void {
    this.cutReason ||= reason;
    this.accepted.socket.destroy();
  }
}
