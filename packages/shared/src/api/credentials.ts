/** The responses of the routes that check and replace the credentials of the cluster. */
import Type, { type TSchema } from 'typebox';
import { CREDENTIAL_KINDS, type CredentialKind, ROTATION_PHASES, type RotationPhase } from '../credentials.ts';
import { array, boolean, nullable, object, string, strings } from './fields.ts';

const perKind = <T extends TSchema>(schema: T) => ({ key: schema, secret: schema, ca: schema, token: schema });
const choice = <T extends string>(values: readonly T[]) => Type.Unsafe<T>({ type: 'string', enum: [...values] });

const Fingerprints = object({
  ...perKind(object({ accepted: strings(), used: strings('Those that the node itself presents or encrypts with.') })),
  keyIds: strings('The IDs of all encryption keys, including those that are derived from cluster secrets.'),
});

const NodeCredentials = object({
  id: string(),
  loaded: Fingerprints,
  stored: nullable(Fingerprints, 'What a restart would load, or null if the settings are invalid.'),
  errors: strings('Why the node would not return after a restart.'),
  changed: strings('Other settings that a restart would change.'),
  reloadError: nullable(string()),
  sources: object(
    perKind(object({ location: string(), readOnly: nullable(string(), 'Why the node cannot replace it.') })),
  ),
  hasAuthority: boolean('Whether the node has the key of the CA.'),
  plainTokens: array(object({ id: string(), owner: string() }), 'The tokens that are stored in plain text.'),
});

const Rotation = object({
  id: string(),
  phase: choice<RotationPhase>(ROTATION_PHASES),
  external: boolean('Whether the operator changes the files.'),
  members: strings(),
  items: array(
    object({
      kind: choice<CredentialKind>(CREDENTIAL_KINDS),
      next: nullable(string(), 'The fingerprint of the new credential, or null if the operator creates it.'),
      old: strings(),
    }),
  ),
  waiting: array(
    object({ nodes: strings(), message: string(), needsOperator: boolean() }),
    'What prevents the next phase.',
  ),
  notes: strings('What remains to be done outside the cluster, once the phase is `done`.'),
  caPem: nullable(string(), 'The CA certificates that this node trusts.'),
});

export const CREDENTIAL_RESPONSES = {
  'GET /v1/credentials': NodeCredentials,
  'POST /v1/credentials/reload': NodeCredentials,
  'GET /v1/restart-check': object({
    items: array(
      object({
        node: string(),
        status: choice(['ok', 'warning', 'failure']),
        message: string(),
        fix: nullable(string()),
      }),
    ),
  }),
  'POST /v1/rotation': Rotation,
  'POST /v1/rotation/steps': Rotation,
  'DELETE /v1/rotation': object({ aborted: boolean('False if no rotation was unfinished.') }),
  'POST /v1/rotation/transfers': object({ publicKey: string(), sealed: string() }),
} as const;
