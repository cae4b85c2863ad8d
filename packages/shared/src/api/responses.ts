/**
 * The JSON response of every API endpoint. The OpenAPI document and the types of the server, the CLI and the dashboard
 * are all derived from this table.
 */
import Type, { type Static } from 'typebox';
import { ERROR_CODES, type ErrorCode } from '../errors.ts';
import { oneOf } from '../schema/index.ts';
import { ACME_RESPONSES } from './acme.ts';
import { APP_RESPONSES } from './apps.ts';
import {
  BackendHealthSchema,
  BackendLoadSchema,
  BackendProbeSchema,
  BackendUsageSchema,
  DiscoverySchema,
  NodeUsageSchema,
  SessionSchema,
} from './backends.ts';
import { BLOCK_RESPONSES } from './blocks.ts';
import { CACHE_RESPONSES } from './cache.ts';
import { BusiestSchema } from './busiest.ts';
import { CERTIFICATE_RESPONSES } from './certificates.ts';
import * as cluster from './cluster.ts';
import * as config from './configuration.ts';
import { CREDENTIAL_RESPONSES } from './credentials.ts';
import { PROBE_RESPONSES } from './probes.ts';
import { DEPLOYMENT_RESPONSES } from './deployments.ts';
import { ENROLLMENT_RESPONSES } from './enrollment.ts';
import { AuditEntrySchema, ClusterEventSchema } from './events.ts';
import { ExplanationSchema } from './explain.ts';
import { array, boolean, integer, listFields, listOf, map, nullable, object, optional, string } from './fields.ts';
import { GUARD_RESPONSES } from './guards.ts';
import { JOURNAL_RESPONSES } from './journal.ts';
import { LOCAL_PATH_RESPONSES } from './local-paths.ts';
import { NOTIFICATION_RESPONSES } from './notifications.ts';
import { OWNER_RESPONSES } from './owners.ts';
import { PROBLEM_RESPONSES } from './problems.ts';
import { PROVIDER_RESPONSES } from './providers.ts';
import { RateLimitsSchema } from './rate-limits.ts';
import { SITE_RESPONSES } from './sites.ts';
import {
  FlowStateSchema,
  LeaseSchema,
  leaseFields,
  OwnAddressSchema,
  ShortLeaseSchema,
  SteeringCheckSchema,
  SteeringStatusSchema,
} from './steering.ts';
import { CurrentTrafficSchema, NodeTrafficSchema, TopologySchema } from './topology.ts';
import * as traffic from './traffic.ts';
import { TOKEN_RESPONSES, TokenScopeSchema } from './tokens.ts';
import { UPGRADE_RESPONSES } from './upgrades.ts';

const write = config.WriteSchema;
const writeOrDryRun = config.WriteOrDryRunSchema;
const traceOnAllNodes = object({ ...traffic.traceFields, nodes: traffic.peerResults });

export const RESPONSES = {
  'GET /live': object({ live: boolean() }),
  'GET /ready': cluster.ReadySchema,
  'GET /v1/status': cluster.StatusSchema,
  'GET /v1/caller': object({
    role: oneOf(['viewer', 'operator', 'admin'], 'A node without API tokens treats every caller as `admin`.'),
    name: string('The name of the caller in the audit trail.'),
    scope: optional(TokenScopeSchema),
  }),
  'GET /v1/served': cluster.ServedSchema,
  'GET /v1/ports': object({ node: string(), items: array(cluster.PortErrorSchema) }),
  'GET /v1/plugins': object({
    node: string(),
    directory: nullable(string(), 'The `pluginDir` of the node, or null if it is not set.'),
    witness: boolean('A witness serves no traffic, so it needs no plug-ins.'),
    items: array(string(), 'The names of the plug-ins in the directory.'),
  }),
  'GET /v1/digest': cluster.DigestSchema,
  'GET /v1/backup': config.BackupSchema,

  'GET /v1/leader': cluster.LeaderSchema,
  'POST /v1/leader/transfer': cluster.LeaderSchema,
  'GET /v1/members': listOf(cluster.MemberSchema),
  'POST /v1/members': cluster.JoinSchema,
  'DELETE /v1/members/:id': object({ id: string(), removed: boolean(), revision: integer() }),
  'GET /v1/members/:id/status': cluster.StatusSchema,
  'POST /v1/members/:id/restart': cluster.ShutdownSchema,
  'POST /v1/members/:id/stop': cluster.ShutdownSchema,
  'GET /v1/members/:id/drain': cluster.DrainSchema,
  'PUT /v1/members/:id/drain': write,
  'DELETE /v1/members/:id/drain': write,

  'GET /v1/config': config.CompleteConfigSchema,
  'PUT /v1/config': writeOrDryRun,
  'GET /v1/config/schema': map(Type.Unknown(), 'A JSON Schema (draft 7).'),
  'GET /v1/config/owned': config.OwnedSchema,
  'GET /v1/config/inputs': config.AppliedInputsSchema,
  'POST /v1/config/inputs': writeOrDryRun,
  'GET /v1/applied-commit': config.AppliedCommitResponseSchema,
  'PUT /v1/applied-commit': config.AppliedCommitResponseSchema,
  'GET /v1/config/history': listOf(config.RevisionSchema),
  'GET /v1/config/history/:revision': config.RevisionDetailSchema,
  'POST /v1/config/rollback': writeOrDryRun,
  'GET /v1/listeners': listOf(config.CompleteListenerSchema),
  'GET /v1/listeners/:name': config.CompleteListenerSchema,
  'PUT /v1/listeners/:name': writeOrDryRun,
  'PATCH /v1/listeners/:name': writeOrDryRun,
  'DELETE /v1/listeners/:name': writeOrDryRun,
  'GET /v1/listeners/:listener/routes/:name': config.CompleteRouteSchema,
  'PUT /v1/listeners/:listener/routes/:name': writeOrDryRun,
  'PATCH /v1/listeners/:listener/routes/:name': writeOrDryRun,
  'DELETE /v1/listeners/:listener/routes/:name': writeOrDryRun,
  'GET /v1/pools': listOf(config.CompletePoolSchema),
  'GET /v1/pools/:name': config.CompletePoolSchema,
  'PUT /v1/pools/:name': writeOrDryRun,
  'PATCH /v1/pools/:name': writeOrDryRun,
  'DELETE /v1/pools/:name': writeOrDryRun,
  'GET /v1/pools/:name/backends': listOf(config.CompleteBackendSchema),
  'GET /v1/pools/:pool/backends/:name': config.CompleteBackendSchema,
  'PUT /v1/pools/:pool/backends/:name': writeOrDryRun,
  'PATCH /v1/pools/:pool/backends/:name': writeOrDryRun,
  'DELETE /v1/pools/:pool/backends/:name': writeOrDryRun,
  'GET /v1/certificates': listOf(config.CompleteCertificateSchema),
  'GET /v1/certificates/:name': config.CompleteCertificateSchema,
  'PUT /v1/certificates/:name': writeOrDryRun,
  'PATCH /v1/certificates/:name': writeOrDryRun,
  'DELETE /v1/certificates/:name': writeOrDryRun,
  'POST /v1/certificates/reseal': config.ResealSchema,
  'GET /v1/secrets': listOf(config.CompleteSecretSchema),
  'GET /v1/secrets/:name': config.CompleteSecretSchema,
  'PUT /v1/secrets/:name': writeOrDryRun,
  'PATCH /v1/secrets/:name': writeOrDryRun,
  'DELETE /v1/secrets/:name': writeOrDryRun,

  'GET /v1/pools/:pool/backends/:name/usage': BackendUsageSchema,
  'GET /v1/pools/:pool/backends/:name/usage/own': NodeUsageSchema,
  'POST /v1/pools/:pool/backends/:name/probe': BackendProbeSchema,
  'GET /v1/health': listOf(BackendHealthSchema),
  'GET /v1/discoveries': listOf(DiscoverySchema),
  'GET /v1/explain': ExplanationSchema,
  'GET /v1/audit': listOf(AuditEntrySchema),
  'GET /v1/events': listOf(ClusterEventSchema),

  'GET /v1/sessions': object({
    ...listFields(SessionSchema),
    cursor: nullable(string(), 'Pass it as `cursor` to get the next page. Null on the last page.'),
  }),
  'DELETE /v1/sessions': object({ revision: integer(), changed: boolean() }),
  'GET /v1/sessions/:pool/:key': SessionSchema,
  'DELETE /v1/sessions/:pool/:key': write,

  'GET /v1/steering': SteeringStatusSchema,
  'GET /v1/steering/memory': object({ memory: FlowStateSchema }),
  'GET /v1/steering/own': object({ items: array(OwnAddressSchema) }),
  'GET /v1/steering/short-lease': ShortLeaseSchema,
  'POST /v1/steering/check': SteeringCheckSchema,
  'POST /v1/steering/standbys': object({
    items: array(object({ name: string(), reached: array(string()), closed: array(string()) })),
  }),
  'POST /v1/steering/leave': object({ node: string(), left: boolean() }),
  'GET /v1/leases': listOf(LeaseSchema),
  'POST /v1/leases/:name': object(leaseFields),
  'PUT /v1/leases/:name': LeaseSchema,
  'DELETE /v1/leases/:name': object({ name: string(), released: boolean() }),

  'GET /v1/topology': TopologySchema,
  'GET /v1/traffic': CurrentTrafficSchema,
  'GET /v1/traffic/own': NodeTrafficSchema,
  'GET /v1/pools/:name/outcomes': traffic.PoolOutcomesSchema,
  'GET /v1/traffic/responses': traffic.NodeResponsesSchema,
  'GET /v1/load': object({ items: array(BackendLoadSchema) }),
  'GET /v1/series': traffic.SeriesSchema,
  'GET /v1/series/own': traffic.NodeSeriesSchema,
  'GET /v1/series/ranking': object({ items: array(traffic.RankingSchema) }),
  'GET /v1/busiest': BusiestSchema,
  'GET /v1/rate-limits': RateLimitsSchema,
  'GET /v1/failures': object({
    items: array(traffic.FailedRequestSchema, 'HTTP requests.'),
    connections: optional(
      array(traffic.FailedRequestSchema, 'TCP connections, UDP sessions, and refused connections.'),
    ),
    retried: optional(array(traffic.FailedRequestSchema, 'Failed attempts that were followed by another.')),
    keptCount: integer('The number of failed requests that each node keeps.'),
    since: string('ISO 8601. Earlier requests may be missing, because a node has restarted or replaced them.'),
    nodes: traffic.peerResults,
  }),
  'GET /v1/traces': object({ items: array(traffic.TraceSchema) }),
  'POST /v1/traces': traceOnAllNodes,
  'GET /v1/traces/:id': object({
    ...traffic.traceFields,
    items: array(traffic.TracedRequestSchema),
    nodes: traffic.peerResults,
  }),
  'POST /v1/traces/:id/end': traceOnAllNodes,
  ...ACME_RESPONSES,
  ...APP_RESPONSES,
  ...BLOCK_RESPONSES,
  ...CACHE_RESPONSES,
  ...PROBE_RESPONSES,
  ...CERTIFICATE_RESPONSES,
  ...DEPLOYMENT_RESPONSES,
  ...ENROLLMENT_RESPONSES,
  ...CREDENTIAL_RESPONSES,
  ...OWNER_RESPONSES,
  ...PROBLEM_RESPONSES,
  ...PROVIDER_RESPONSES,
  ...GUARD_RESPONSES,
  ...JOURNAL_RESPONSES,
  ...LOCAL_PATH_RESPONSES,
  ...SITE_RESPONSES,
  ...TOKEN_RESPONSES,
  ...UPGRADE_RESPONSES,
  ...NOTIFICATION_RESPONSES,
} as const;

/** The body of every response with a status of 400 or more, except for the 503 of `/ready`. */
export const ErrorResponseSchema = object({
  error: object({
    code: oneOf(Object.keys(ERROR_CODES) as ErrorCode[], 'Stable. Programs should compare this, not the message.'),
    message: string('What happened.'),
    hint: string('What to do about it.'),
    retry: oneOf(['no', 'after', 'other-node'], 'Whether, when and where the request can be repeated.'),
    details: array(config.detail),
  }),
});

/** Method and route pattern, such as `GET /v1/pools/:name`. */
export type Endpoint = keyof typeof RESPONSES;
export type ApiResponse<E extends Endpoint> = Static<(typeof RESPONSES)[E]>;
export type ErrorResponse = Static<typeof ErrorResponseSchema>;
