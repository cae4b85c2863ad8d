/** Responses about the configuration: documents, writes, dry runs, history and backups. */
import Type, { type Static, type TObject } from 'typebox';
import {
  type BackendConfig,
  BackendSchema,
  type CertificateConfig,
  CertificateSchema,
  type Config,
  ConfigSchema,
  type ListenerConfig,
  ListenerSchema,
  oneOf,
  type PoolConfig,
  PoolSchema,
  type RouteConfig,
  RouteSchema,
  type SecretConfig,
  SecretSchema,
} from '../schema/index.ts';
import {
  array,
  boolean,
  integer,
  logTime,
  map,
  nullable,
  number,
  object,
  optional,
  string,
  strings,
} from './fields.ts';

export const owner = optional(
  object(
    { provider: string(), object: string('For example `HTTPRoute shop/cart`.') },
    'Present if a provider created this. It is then not part of the configuration, and is changed at its source.',
  ),
);

type Owned<T> = T & { readonly owner?: Static<typeof owner> };

function owned(schema: TObject, replaced = {}): TObject {
  return { ...schema, properties: { ...schema.properties, ...replaced, owner } };
}

const routes = { ...ListenerSchema.properties.routes, items: owned(RouteSchema) };

// Responses have the same shape as requests, but with all defaults filled in.
export const CompleteConfigSchema = Type.Unsafe<Config>(ConfigSchema);
export const CompleteListenerSchema = Type.Unsafe<
  Owned<Omit<ListenerConfig, 'routes'> & { readonly routes: readonly Owned<RouteConfig>[] }>
>(owned(ListenerSchema, { routes }));
export const CompleteRouteSchema = Type.Unsafe<RouteConfig>(RouteSchema);
export const CompletePoolSchema = Type.Unsafe<Owned<PoolConfig>>(owned(PoolSchema));
export const CompleteBackendSchema = Type.Unsafe<BackendConfig>(BackendSchema);
export const CompleteCertificateSchema = Type.Unsafe<Owned<CertificateConfig>>(owned(CertificateSchema));
export const CompleteSecretSchema = Type.Unsafe<Owned<SecretConfig>>(owned(SecretSchema));

export const detail = object({ path: string('For example `pools[0].backends[2].address`.'), message: string() });

const AffectedAppSchema = object({
  name: string(),
  effects: strings('What changes for its visitors. Only the first few are listed.'),
  needsDecision: boolean(
    'In a dry run: the app would lose something, so the write is refused unless `changeApps` lists the app.',
  ),
});
export type AffectedApp = Static<typeof AffectedAppSchema>;

const affectedApps = optional(array(AffectedAppSchema, 'Present if this changes apps that it does not name.'));

export const WriteSchema = object({
  revision: integer('Revision of the configuration after the write.'),
  changed: boolean(),
  created: boolean('The resource did not exist before.'),
  replayed: boolean('This is the stored result of an earlier request with the same `Idempotency-Key`.'),
  index: integer('Log index of the write.'),
  unconfirmed: Type.Optional(
    array(string('After a change of the state of a backend: a node that may not have it yet.')),
  ),
  warning: Type.Optional(string('Set if a change of the state of a backend leaves its pool without a usable one.')),
  warnings: Type.Optional(
    array(detail, 'Present if the change hides a route, or takes an access filter from requests.'),
  ),
  guarded: optional(boolean('Present if a guard watches the change: see `GET /v1/guards/{revision}`.')),
  affectedApps,
});

export const ChangeSchema = object({
  path: string('By name, not by position: `pools.api.backends.b1.weight`.'),
  kind: oneOf(['added', 'removed', 'changed']),
  before: optional(Type.Unknown({ description: 'Absent if the value was added or is secret.' })),
  after: optional(Type.Unknown({ description: 'Absent if the value was removed or is secret.' })),
});

const ImpactSchema = object({
  listenersOpened: strings(),
  listenersClosed: strings(),
  listenersRebound: strings('Listeners whose socket is closed and opened again.'),
  listenersChanged: strings('Listeners that keep their socket.'),
  poolsChanged: strings(),
  backendsAdded: strings('As `pool/id`.'),
  backendsRemoved: strings('As `pool/id`.'),
  keysMoved: array(
    object({ pool: string(), ratio: number('From 0 to 1.') }),
    'For pools that hash: the share of keys that map to another backend. Pinned sessions do not move.',
  ),
});

export const DiffSchema = object({ changes: array(ChangeSchema), impact: ImpactSchema });

export const DryRunSchema = object({
  dryRun: Type.Literal(true),
  revision: integer('The current revision.'),
  changed: boolean(),
  created: boolean(),
  summary: string(),
  warnings: array(detail),
  diff: DiffSchema,
  affectedApps,
  kept: optional(strings('Only with `keep`: paths that keep their current value although the document differs.')),
});

export const WriteOrDryRunSchema = Type.Union([WriteSchema, DryRunSchema]);

const revisionFields = {
  revision: integer(),
  previousRevision: integer(),
  at: logTime('Time of the change.'),
  author: string(),
  source: string('Address of the client.'),
  action: string('For example `config.replace`.'),
  summary: string(),
  owners: optional(
    strings(
      'Those that got a new version: `cluster`, or like `app/shop`. Absent for revisions below feature level 12.',
    ),
  ),
  isDiscarded: optional(boolean('With `app`: true if a guard, a rollback or an overwrite has discarded this version.')),
};

export const RevisionSchema = object(revisionFields);

export const RevisionDetailSchema = object(
  {
    ...Type.Partial(Type.Object(revisionFields)).properties,
    revision: integer(),
    diff: nullable(DiffSchema),
    config: CompleteConfigSchema,
  },
  'The oldest stored revision has only `revision` and `config`.',
);

export const ResealSchema = object({
  keyId: nullable(string(), 'The newest encryption key, or null if there is none.'),
  resealed: strings('Certificates whose private key was encrypted again.'),
  resealedSecrets: strings('Secrets that were encrypted again.'),
  resealedAcmeKeys: integer('Keys of ACME that were encrypted again.'),
  revision: integer(),
});

export const BackupSchema = object({
  kind: string(),
  version: integer('Version of the file format.'),
  index: integer(),
  revision: integer(),
  at: logTime('Time of the backup.'),
  secrets: boolean('Includes the encrypted private keys and secrets.'),
  keysLeftOut: integer('Number of private keys and secrets that were omitted.'),
  config: CompleteConfigSchema,
  meta: map(Type.Unknown()),
  tables: map(array(array(Type.Unknown())), 'The replicated state as pairs of key and row. A restore reads this.'),
  pins: strings('Sticky sessions, in base64.'),
  digest: string(),
});

export type ResourceOwner = Static<typeof owner>;
export type WriteResponse = Static<typeof WriteSchema>;
export type DryRunResponse = Static<typeof DryRunSchema>;
export type ConfigChange = Static<typeof ChangeSchema>;
export type ConfigImpact = Static<typeof ImpactSchema>;
export type ConfigDiff = Static<typeof DiffSchema>;
export type RevisionSummary = Static<typeof RevisionSchema>;

const originFields = { revision: integer(), at: logTime('When the revision was created.') };
const AppliedCommitSchema = object({
  id: string('The Git commit.'),
  path: optional(string('The path of the file in its repository, if known.')),
  saved: object(originFields, 'The revision in the first line of the file.'),
  base: object(originFields, 'The latest revision that was equal to a commit of the file.'),
  equalsBase: boolean('False if this commit was merged with other changes.'),
});
export const AppliedCommitResponseSchema = object({ commit: nullable(AppliedCommitSchema) });
export type AppliedCommit = Static<typeof AppliedCommitSchema>;

const AppliedInputSchema = object({
  id: integer(),
  file: object({
    saved: object(originFields, 'The revision in the first line of the file.'),
    commit: optional(string('The Git commit, with which the history labels the revision.')),
    path: optional(string('Tells apart the files that have the same `saved`.')),
    branch: optional(
      object({
        id: string('A hash of the URL of the repository and the name of the branch.'),
        committedAt: integer('The time of `commit`, in milliseconds since the Unix epoch.'),
      }),
    ),
  }),
  result: object(originFields, 'The revision after the file was applied.'),
  isEqual: boolean('False if that revision has values that the file does not have.'),
  isUndone: boolean('A guard has undone that revision.'),
});
export const OwnedSchema = object({
  apps: array(object({ name: string(), keys: strings('Such as `host/shop.example.com` and `pool/shop`.') })),
});

export const AppliedInputsSchema = object({
  isSupported: boolean('False below feature level 8.'),
  storesBranches: optional(boolean('Whether a file may have `branch`, which needs feature level 9.')),
  inputs: array(AppliedInputSchema),
  config: optional(
    Type.Unknown({ description: 'With `id`: the document without secrets, and with digests for certificates.' }),
  ),
});
export type AppliedInput = Static<typeof AppliedInputSchema>;
