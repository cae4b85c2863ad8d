/**
 * The message that a node serves to the nodes of all sites: the report of its own site, and what it knows of the
 * others. Sites are upgraded separately, so unknown fields are ignored, and later versions may only add optional ones.
 * Times are ages in milliseconds, because the clocks of sites may differ.
 */
import { canonicalIp, SITE_ADDRESSES_MAX_COUNT } from '@flotilla/shared/schema';
import { Ajv, type ValidateFunction } from 'ajv';
import Type, { type Static, type TSchema } from 'typebox';
import { DrainSchema } from './state/index.ts';

const list = <T extends TSchema>(item: T) => Type.Unsafe<readonly Static<T>[]>(Type.Array(item));
const map = <T extends TSchema>(value: T) =>
  Type.Unsafe<Readonly<Record<string, Static<T>>>>({ type: 'object', additionalProperties: value });
const text = Type.String({ maxLength: 1_024 });
const count = Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER });
const countOrNull = Type.Union([count, Type.Null()]);

const ReportSchema = Type.Object({
  site: text,
  cluster: text,
  node: text,
  hasQuorum: Type.Boolean(),
  /** The log index of the state from which the report was made. */
  index: count,
  digest: text,
  readyNodes: count,
  /** Always true: no `checkPort` reaches a backend. Without it, the previous release skips some checks. */
  hasSafeCheckPorts: Type.Optional(Type.Boolean()),
  requestsPerSecond: countOrNull,
  connections: countOrNull,
  /** Public addresses of nodes that are not ready. */
  withdrawn: list(text),
  /** The names that the site serves. */
  names: map(
    Type.Object({
      /** Why the site cannot serve the name or is short of backends, or an empty text. */
      shortage: text,
      /** Set if the shortage affects only this address family. */
      shortFamily: Type.Optional(text),
      /** Whether the site has a route, and a valid certificate, for the name itself rather than for an alias. */
      hasRoute: Type.Optional(Type.Boolean()),
      hasCertificate: Type.Optional(Type.Boolean()),
      /** Those of the record's `hosts` for which the site has a valid certificate. */
      certifiedHosts: Type.Optional(list(text)),
      /** Why the site cannot tell which backends the name has. It then counts as healthy, and all sites warn. */
      doubt: Type.Optional(text),
      addresses: Type.Unsafe<readonly string[]>(
        Type.Array(Type.String({ format: 'ip' }), { minItems: 1, maxItems: SITE_ADDRESSES_MAX_COUNT }),
      ),
      checkPort: Type.Union([Type.Integer({ minimum: 1, maximum: 65_535 }), Type.Null()]),
    }),
  ),
  /** The version of the drain or return that the node applies for each site. */
  drains: map(count),
  /** The site's own pending ACME challenges, and the values of those of other sites that the node serves. */
  challenges: list(Type.Object({ domain: text, value: text })),
  servedChallenges: list(text),
});

const GossipSchema = Type.Object({
  own: ReportSchema,
  reports: list(Type.Object({ ageMs: count, report: ReportSchema })),
  checks: list(Type.Object({ key: text, passedAgeMs: countOrNull, failedAgeMs: countOrNull })),
  /** When a site was last seen to be down for a `failover` name. */
  outages: list(Type.Object({ key: text, ageMs: count })),
  drains: list(Type.Object(DrainSchema.properties)),
});

/** `delayMs` is the age of `gossip`, which the control thread builds ahead of requests. */
const MessageSchema = Type.Object({ delayMs: count, gossip: GossipSchema });

export type SiteReport = Readonly<Static<typeof ReportSchema>>;
export type Gossip = Readonly<Static<typeof GossipSchema>>;
export type SiteMessage = Readonly<Static<typeof MessageSchema>>;

let validate: ValidateFunction<SiteMessage> | undefined;

export function parseMessage(json: string): SiteMessage {
  validate ??= new Ajv({
    strict: false,
    validateSchema: false,
    formats: { ip: (ip) => canonicalIp(ip) !== null },
  }).compile<SiteMessage>(MessageSchema);
  const message: unknown = JSON.parse(json);
  if (!validate(message)) throw new Error(`invalid report at ${validate.errors?.[0]?.instancePath || '/'}`);
  return message;
}
