/**
 * The data from which the DNS server of a node answers. With a quorum, zones and sets are the same on all nodes at the
 * same serial. Without one, they also reflect the node's own health checks.
 */

/** A target that a DNS name can resolve to. */
export interface DnsEndpoint {
  /** A DNS label, used to form the endpoint's own name `ID.NAME`. */
  readonly id: string;
  /** IP addresses, or one host name. */
  readonly hosts: readonly string[];
  /** The port for SRV records, or 0 if the endpoint has none. */
  readonly port: number;
  readonly priority: number;
  readonly weight: number;
  /** If set, the addresses of each family divide the weight among them. Otherwise each has the whole weight. */
  readonly sharesWeight?: true;
  /**
   * Eligible for answers, which contain the eligible endpoints with the best priority. Its `ID.NAME` record exists
   * either way.
   */
  readonly available: boolean;
  /** Set if no endpoint of the name is healthy. Priorities then do not apply, because only a backup may still work. */
  readonly isFailingOpen?: true;
  /** Why the endpoint should get no traffic. It can still be available if there is no better endpoint. */
  readonly reason?: string;
}

/** The data of a CAA record (RFC 8659). */
export interface DnsCaa {
  readonly flags: number;
  readonly tag: string;
  readonly value: string;
}

export interface DnsName {
  /** Fully qualified, in lower case, without the trailing dot. May begin with `*.`. */
  readonly name: string;
  /** Key in `sets`. */
  readonly set: string;
  readonly maxAnswers: number;
  /** The SRV service, such as `_http._tcp`, or null for no SRV records. */
  readonly service: string | null;
  /** The port for SRV records, or null to use each endpoint's port. */
  readonly port: number | null;
  /** If set, the region of the client reorders the endpoints: see `preferEndpoints`. */
  readonly isByRegion?: true;
  readonly txt?: readonly string[];
  readonly caa?: readonly DnsCaa[];
}

export interface DnsZone {
  readonly name: string;
  readonly ttlSeconds: number;
  readonly nameServers: readonly string[];
  readonly contact: string;
  /** Replaces the serial of the view, for a zone that other clusters serve too. */
  readonly serial?: number;
  /** Excludes names that belong to a nested zone. */
  readonly names: readonly DnsName[];
}

/** The region of a client. */
export interface ClientRegion {
  readonly name: string;
  /** IDs of endpoints, nearest first. */
  readonly prefer: readonly string[];
  /** What matched the address, such as `network 10.1.0.0/16`, `country DE` or `continent EU`. */
  readonly match: string;
}

/** The TXT value of a pending ACME dns-01 challenge. */
export interface DnsChallenge {
  /** The domain that is validated, without `*.` or `_acme-challenge.`. */
  readonly domain: string;
  readonly value: string;
}

export interface DnsView {
  readonly node: string;
  /** A wildcard address stands for all addresses of the machine. */
  readonly bindAddress: string;
  /** The IPv6 name servers of this site. Like virtual addresses for listeners, `0.0.0.0` includes them. */
  readonly ipv6NameServers?: readonly string[];
  /** Public addresses of this node that answers omit, because `bindAddress` is of the other address family. */
  readonly unservedAddresses?: readonly string[];
  /** The node may have missed changes of the configuration. */
  readonly isStale?: boolean;
  readonly port: number;
  readonly maxAnswersPerSecond: number;
  /** The SOA serial. It increases with each change, modulo 2^32 (RFC 1982). */
  readonly serial: number;
  readonly zones: readonly DnsZone[];
  readonly sets: Readonly<Record<string, readonly DnsEndpoint[]>>;
}
