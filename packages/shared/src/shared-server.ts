/** The refusal to deploy a server that others use too. The command gives it in advance, and the API enforces it. */
import { FlotillaError } from './errors.ts';

/** `targets` are the token's own backends, as `pool/id`. The text names nothing of the others. */
export const sharedServerError = (targets: readonly string[]): FlotillaError =>
  new FlotillaError('FORBIDDEN', `a pool outside the apps of this token also uses ${targets.join(', ')}`, {
    hint: 'A restart would fail its requests, and this token cannot drain it. Deploy with the role operator, or a token for all apps on that server.',
  });
