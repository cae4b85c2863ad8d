/**
 * The data from which the DNS server of a node answers. With a quorum, zones and sets are the same on all nodes at the same
 * serial. Without one, they also reflect the node's own health checks.
 */

/** Something that a name can stand for. */
export interface DnsEndpoint {
  /** A label: names of their own are made of it. */
  readonly id: string;
  /** IP addresses, or one host name. */
  readonly hosts: readonly string[];
  /** Of SRV records; 0: none of its own. */
  readonly port: number;
  readonly priority: number;
  readonly weight: number;
  /** Eligible for answers, which contain the eligible endpoints with the best priority. Its `ID.NAME` record exists either way. */
  readonly available: boolean;
  /** Why it should get no clients. It can be available nevertheless, if there is no better endpoint. */
  readonly reason?: string;
}

/** The data of a CAA record (RFC 8659). */
export interface DnsCaa {
  readonly flags: number;
  readonly tag: string;
  readonly value: string;
}

export interface DnsName {
  /** Complete, in lower case, without the dot at the end. May begin with `*.`. */
  readonly name: string;
  /** Key in `sets`. */
  readonly set: string;
  readonly maxAnswers: number;
  /** `_http._tcp`; null: no SRV records. */
  readonly service: string | null;
  /** Null: those of the endpoints. */
  readonly port: number | null;
  readonly txt?: readonly string[];
  readonly caa?: readonly DnsCaa[];
}

export interface DnsZone {
  readonly name: string;
  readonly ttlSeconds: number;
  readonly nameServers: readonly string[];
  readonly contact: string;
  /** Without names that belong to a nested zone. */
  readonly names: readonly DnsName[];
}

export interface DnsView {
  readonly node: string;
  /** A wildcard address stands for all addresses of the machine. */
  readonly bindAddress: string;
  /** Public addresses of this node that answers omit, because `bindAddress` is of the other address family. */
  readonly unservedAddresses?: readonly string[];
  /** The node may have missed changes of the configuration. */
  readonly isStale?: boolean;
  readonly port: number;
  readonly maxAnswersPerSecond: number;
  /** Grows with each change, mod 2^32 (RFC 1982). */
  readonly serial: number;
  readonly zones: readonly DnsZone[];
  readonly sets: Readonly<Record<string, readonly DnsEndpoint[]>>;
}
