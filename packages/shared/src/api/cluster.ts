/** Responses about nodes, members, drains and leadership. */
import type { Static } from 'typebox';
import { oneOf } from '../schema/index.ts';
import { array, boolean, integer, logTime, nullable, number, object, optional, string, strings } from './fields.ts';

const store = object({
  name: string('The database that holds the log.'),
  fault: nullable(string(), 'Why the database cannot be used, or null if it can.'),
});

const readinessFields = {
  ready: boolean('The node should receive traffic.'),
  operational: boolean('Nothing is wrong with the node, even if it has no listeners to serve.'),
  reasons: strings('Why the node is not ready.'),
};

export const ReadySchema = object({
  ...readinessFields,
  stale: boolean('The node has no quorum or its log makes no progress, so it serves the last state that it knows.'),
  stalled: optional(boolean('Present if the disk of the node does not respond.')),
  configured: boolean('The cluster has a configuration.'),
  diskFull: boolean('The disk is full or nearly full, so the node should not become the leader.'),
  activeRevision: integer('Revision that all proxy threads use.'),
  appliedIndex: integer(),
  connections: integer('Open client connections.'),
  drained: boolean(),
  store: optional(store),
  load: optional(
    nullable(
      object({ step: integer(), total: array(number()) }),
      'Only with `load=true`, for calls between nodes: the latest traffic sample.',
    ),
  ),
  problems: optional(string('Only with `load=true`: a digest of the problems that this node finds. Empty if none.')),
  featureLevel: optional(integer('Only with `load=true`: the level of the cluster, or 0 while the node starts.')),
});

const CertificateAgeSchema = object({
  use: oneOf(['node', 'api', 'authority', 'listener'], 'What the certificate is used for.'),
  name: string('Its subject, or its name in the configuration.'),
  validTo: string('Expiry in ISO 8601. For a chain, the earliest expiry.'),
  daysLeft: integer('Negative after the expiry.'),
  warnFrom: optional(string('The time from which the expiry causes a warning, in ISO 8601.')),
  missingIssuer: optional(nullable(string(), 'Only for listeners: the issuer, if the chain lacks its certificate.')),
});

const PublishedPortSchema = object({
  published: integer('The port on the host.'),
  target: integer('The port in the container.'),
});
export type PublishedPort = Static<typeof PublishedPortSchema>;

export const StatusSchema = object({
  node: object({
    id: string(),
    incarnation: string('Identifies the data directory.'),
    version: string(),
    startedAt: string('ISO 8601.'),
    portOffset: integer('Added to the port of each listener.'),
    publishedPorts: optional(array(PublishedPortSchema, 'If there are any, clients can reach only these ports.')),
  }),
  clusterName: string(),
  role: oneOf(['leader', 'follower', 'candidate', 'learner']),
  term: integer(),
  leader: nullable(object({ id: string(), api: string('HOST:PORT') })),
  quorum: boolean(),
  store: nullable(store, 'Null with the built-in log.'),
  commitIndex: integer(),
  appliedIndex: integer(),
  revision: integer(),
  digest: string('Digest of the replicated state at `appliedIndex`.'),
  staleMs: nullable(number(), 'Time since the last contact with a leader.'),
  draining: boolean(),
  ...readinessFields,
  certificates: array(CertificateAgeSchema, "The node's own certificates, and configured ones that need attention."),
  warnings: strings('Problems that do not affect traffic yet.'),
  proxyThreads: array(
    object({
      id: integer(),
      activeRevision: integer(),
      connections: integer(),
      io: optional(string('How the thread does its I/O: io_uring, epoll or node.')),
    }),
  ),
  eventLoopDelayMs: number(),
  uptimeMs: number(),
});

export const drainFields = {
  id: string('The node.'),
  phase: oneOf(['withdrawing', 'draining', 'drained']),
  since: logTime('Start of the current phase.'),
  startedAt: logTime('Start of the drain.'),
  propagationMs: number('Time for upstream balancers to notice the drain before connections are closed.'),
  deadlineMs: number('Time for open connections to finish.'),
  reason: string(),
  connections: nullable(integer(), 'Open connections at the last report, or null before the first report.'),
  waitsFor: nullable(
    oneOf(['addresses', 'routers', 'resolvers', 'balancers', 'connections']),
    'What keeps the drain in its phase, or null if the node is drained.',
  ),
  addresses: strings('Virtual addresses that still have to move to other nodes.'),
  resolversUntil: nullable(logTime("Until then, resolvers may have cached the node's address.")),
  fence: nullable(
    object({
      index: integer('Log index at which the state differed.'),
      differs: nullable(string(), 'The tables that differ, once they are known.'),
      healing: boolean('The node is replacing its replica.'),
    }),
    'Set if the node was drained automatically because its state differs from that of its peers.',
  ),
};
export const DrainSchema = object(drainFields);

export const healed = nullable(
  object({ at: logTime('When the node returned.'), index: integer('Log index at which the state differed.') }),
  'Set if the node was fenced and has recovered.',
);

export const MemberSchema = object({
  id: string(),
  incarnation: string(),
  raft: string('HOST:PORT'),
  api: string('HOST:PORT'),
  role: oneOf(['leader', 'follower', 'learner', 'none']),
  voter: boolean(),
  zone: optional(string()),
  alive: boolean('The member responds, and its disk does too.'),
  ...readinessFields,
  matchIndex: nullable(integer()),
  lagMs: nullable(number(), 'Age of this information, or null if the member has never responded.'),
  version: string(),
  featureLevel: integer('The cluster uses the lowest level of all members.'),
  drain: nullable(DrainSchema),
  witness: boolean('The member only votes, and is never ready.'),
  healed,
});

export const LeaderSchema = object({ id: string(), api: string('HOST:PORT'), term: integer() });

export const JoinSchema = object({
  clusterId: string(),
  clusterName: string(),
  replica: string('The new replica, as `name#incarnation`.'),
  members: array(object({ id: string(), replica: string(), raft: string('HOST:PORT') })),
  revision: integer(),
  allowsPlaintext: optional(boolean('Set while the cluster moves to TLS, and still accepts connections without it.')),
});

export const ShutdownSchema = object({
  id: string(),
  accepted: boolean(),
  startedAt: string('Start time before this request. A later one in the status shows that the node has restarted.'),
});

export const ServedSchema = object({
  id: string(),
  served: boolean('All proxy threads use this revision or a later one.'),
  faults: strings('Errors of the requested listeners.'),
});

export const PortErrorSchema = object({
  port: integer(),
  udp: boolean(),
  address: optional(string("Absent for the node's bind address.")),
  message: string(),
});

export const DigestSchema = object({
  appliedIndex: integer(),
  digest: string(),
  recent: array(object({ index: integer(), digest: string() }), 'Digests at the latest checkpoints.'),
  staleMs: nullable(number()),
});

export type ReadyResponse = Static<typeof ReadySchema>;
export type CertificateAge = Static<typeof CertificateAgeSchema>;
export type NodeStatus = Static<typeof StatusSchema>;
export type DrainStatus = Static<typeof DrainSchema>;
export type MemberStatus = Static<typeof MemberSchema>;
export type JoinResponse = Static<typeof JoinSchema>;
export type ServedResponse = Static<typeof ServedSchema>;
export type PortError = Static<typeof PortErrorSchema>;
