/**
 * Pure schemas that define the types, validation, defaults and OpenAPI description of the configuration and the API.
 */
import '../get-or-insert.ts';

export * from './certificates/acme.ts';
export { WEBHOOK_FORMATS, type WebhookConfig, webhookErrors } from './webhooks.ts';
export { canonicalIp, isCidr, isHostName, isIpv4, isIpv6, isUnicast, parseAddress } from '../net/index.ts';
export * from './address-range.ts';
export * from './language/build.ts';
export { text } from './language/fields.ts';
export { checkShape, ErrorCollector } from './language/check.ts';
export * from './config.ts';
export { type DiscoverConfig, DISCOVERED_DEFAULT_COUNT, REMOVE_AFTER_DEFAULT_MS } from './pools/discover.ts';
export * from './filters/index.ts';
export {
  GUARD_DOUBTS,
  GUARD_FIELDS,
  GuardSchema,
  type GuardSettings,
  HARM_KINDS,
  WATCH_MAX_MS,
  WATCH_MIN_MS,
} from './guard.ts';
export { compact, complete, laterProperties, NEWEST_LEVEL, schemaAt } from './language/levels.ts';
export * from './limits.ts';
export * from './size.ts';
export * from './listeners/listener.ts';
export * from './listeners/addresses.ts';
export * from './language/merge-patch.ts';
export { closestName } from './language/message-helpers.ts';
export { findMistakes, valueMistakes } from './mistakes/index.ts';
export * from './pools/changed-defaults.ts';
export * from './pools/pool.ts';
export { HTTP_USE, useOfPools } from './pools/pool-use.ts';
export { ALIVE_STATUSES, type HealthStep } from './pools/health.ts';
export {
  absolute,
  ancestry,
  enclosingZone,
  isAlias,
  isEncodableContact,
  NAME_MAX_CHARS,
  NAME_SERVERS_LABEL,
  poolOfRecord,
  recordName,
} from './steering/dns-names.ts';
export {
  type DnsProviderConfig,
  dnsProviderErrors,
  parseDnsServer,
  secretOfDnsProvider,
} from './certificates/dns-providers.ts';
export { acmeWarnings, answerableChallenges } from './certificates/relations-acme.ts';
export { findDnsErrors } from './steering/relations-dns-names.ts';
export { kernelAddresses, kernelObstacle, kernelEndpoint, kernelPool } from './steering/relations-engine.ts';
export { filtersOf, namesUsedBy } from './filters/relations.ts';
export { addedLogins, findUndecidedLogins, type UndecidedLogin } from './filters/undecided-logins.ts';
export { examinesBody, secretsOfPool, unescapeStep } from './pools/relations-health.ts';
export {
  type ConditionsConfig,
  ConditionsSchema,
  EXTENDED_CONDITIONS,
  type ExtendedConditions,
} from './routes/conditions.ts';
export * from './routes/route.ts';
export * from './routes/spec.ts';
export {
  ACTION_TYPES,
  actionsOf,
  describeAction,
  ExplainedActionSchema,
  explainAction,
  servesContent,
} from './actions/index.ts';
export type { ActionSpec, ActionSpecOf } from './actions/index.ts';
export * from './steering/steering.ts';
export * from './steering/bgp.ts';
export * from './steering/dns.ts';
export * from './steering/sites.ts';
export * from './validate.ts';
