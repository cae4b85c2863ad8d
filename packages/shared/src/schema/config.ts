/**
 * Schema of the configuration document: listeners, pools with backends, certificates, settings. The one source of the types,
 * the validation, the defaults and the OpenAPI of everything that a user configures.
 */
import Type from 'typebox';
import {
  closed,
  type CompleteStatic,
  type GivenStatic,
  id,
  longerList,
  since,
  token,
  type StoredStatic,
  withDefault,
} from './build.ts';
import {
  CERTIFICATES_MAX_COUNT,
  LEVEL_4_MAX_COUNT,
  LISTENERS_MAX_COUNT,
  PEM_MAX_CHARS,
  POOLS_MAX_COUNT,
} from './limits.ts';
import { ListenerSchema } from './listener.ts';
import { PoolSchema } from './pool.ts';
import { SteeringSchema } from './steering.ts';

/** Stands for a private key that is there but never read back; written back it keeps the key of that name. */
export const KEPT_KEY = '(kept)';

export const CertificateSchema = closed({
  name: id('Name.'),
  certPem: Type.String({ maxLength: PEM_MAX_CHARS, description: 'Certificate with its chain, or a bundle of CAs.' }),
  keyPem: withDefault(
    Type.String({
      maxLength: PEM_MAX_CHARS,
      description: `Private key; empty for a bundle of CAs. The API never returns it, but shows "${KEPT_KEY}", which keeps the stored key when written back.`,
    }),
    '',
  ),
});

export const SettingsSchema = closed({
  readyWithoutQuorum: withDefault(
    Type.Boolean({ description: 'true: nodes without a quorum stay ready and report that their state is stale.' }),
    true,
  ),
  viaName: withDefault(token('Name of Flotilla in the Via header.'), 'flotilla'),
  drainPropagationMs: withDefault(
    Type.Integer({
      minimum: 0,
      maximum: 600_000,
      description:
        'When a node drains: time between /ready 503 and closing connections, so that the load balancer in front can react.',
    }),
    3_000,
  ),
});

export const ConfigSchema = closed(
  {
    listeners: withDefault(Type.Array(ListenerSchema, { maxItems: LISTENERS_MAX_COUNT }), []),
    pools: withDefault(longerList(PoolSchema, POOLS_MAX_COUNT, LEVEL_4_MAX_COUNT.pools), []),
    certificates: withDefault(
      longerList(CertificateSchema, CERTIFICATES_MAX_COUNT, LEVEL_4_MAX_COUNT.certificates),
      [],
    ),
    settings: withDefault(SettingsSchema, {}),
    steering: since(4, withDefault(SteeringSchema, {})),
  },
  'The complete configuration.',
);

export type CertificateInput = GivenStatic<typeof CertificateSchema>;
export type CertificateConfig = CompleteStatic<typeof CertificateSchema>;
export type SettingsConfig = CompleteStatic<typeof SettingsSchema>;
export type StoredCertificate = StoredStatic<typeof CertificateSchema>;
export type StoredSettings = StoredStatic<typeof SettingsSchema>;
export type ConfigInput = GivenStatic<typeof ConfigSchema>;
export type StoredConfig = StoredStatic<typeof ConfigSchema>;
/** Normalised: every property there, in the order of the schema. */
export type Config = CompleteStatic<typeof ConfigSchema>;
