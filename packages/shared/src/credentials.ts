/** The credentials that all nodes share, and the text form of the cluster secret. */

export const CREDENTIAL_NAMES = {
  key: 'encryption key',
  secret: 'cluster secret',
  ca: 'CA',
  token: 'admin token',
} as const;
export type CredentialKind = keyof typeof CREDENTIAL_NAMES;
export const CREDENTIAL_KINDS = Object.keys(CREDENTIAL_NAMES) as CredentialKind[];

/** The file in which rotations keep all keys or secrets that `file` has held. No node loads it. */
export const archivePath = (file: string): string => `${file}.archive`;

export const ROTATION_PHASES = ['distribute', 'switch', 'retire', 'done', 'aborted'] as const;
export type RotationPhase = (typeof ROTATION_PHASES)[number];

/**
 * Returns the secret that a node presents, followed by those that it also accepts. Each of those starts on a line with
 * `accept:`. A line break alone cannot separate them, because a long secret from `openssl rand -base64` has several lines.
 */
export function parseClusterSecrets(text: string): [string, ...string[]] {
  const [first = '', ...rest] = text.split(/\r?\naccept:[ \t]*/);
  // An empty secret would turn authentication off.
  const secrets = [first, ...rest].filter((secret) => secret.trim() !== '');
  // A variable from a YAML block or a file ends with a line break, which goes to another secret when lines are edited.
  const [presented = text, ...accepted] = new Set([...secrets, ...secrets.map((secret) => secret.trimEnd())]);
  return [presented, ...accepted];
}

export const formatClusterSecrets = (secrets: readonly string[]): string => secrets.join('\naccept: ');
