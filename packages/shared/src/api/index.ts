/** The response schemas of the HTTP API, and their types. Clients import only the types, so they do not load TypeBox. */
export type { AcmeCertificate } from './acme.ts';
export type { BackendHealth, BackendLoad, DiscoveryStatus, StickySession } from './backends.ts';
export type { CertificateStatus, ChainEntry } from './certificates.ts';
export type {
  CertificateAge,
  DrainStatus,
  JoinResponse,
  MemberStatus,
  NodeStatus,
  PortError,
  ReadyResponse,
  ServedResponse,
} from './cluster.ts';
export type {
  ConfigChange,
  ConfigDiff,
  ConfigImpact,
  DryRunResponse,
  ResourceOwner,
  RevisionSummary,
  WriteResponse,
} from './configuration.ts';
export { type AuditEntry, type ClusterEvent, EVENT_KINDS, WATCH_EVENTS, type WatchChange } from './events.ts';
export type { BackendCandidate, Explanation, PoolExplanation } from './explain.ts';
export type { ProviderStatus } from './providers.ts';
export type { LimitedKey, LimitedKeyCount, RateLimitStatus } from './rate-limits.ts';
export * from './responses.ts';
export type { AddressPlacement, DnsNameStatus, Lease, RangeUsage, SteeringNode } from './steering.ts';
export type {
  CurrentTraffic,
  NodeTraffic,
  Topology,
  TopologyBackend,
  TopologyListener,
  TopologyPool,
  TopologyRoute,
  Usage,
} from './topology.ts';
export type {
  AccessRecord,
  FailedRequest,
  NodeSeries,
  Trace,
  TracedRequest,
  TrafficFigures,
  TrafficSeries,
} from './traffic.ts';
