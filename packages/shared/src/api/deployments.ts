/** The records of `deploy` and `shift`, and of the release that each backend has. */
import type { Static } from 'typebox';
import { oneOf } from '../schema/index.ts';
import { array, boolean, integer, listOf, logTime, nullable, object, optional, string, strings } from './fields.ts';

export const DeploymentSchema = object({
  id: integer('The log index at which it began. For a shift, that is also the revision of its guard.'),
  type: oneOf(['deploy', 'shift']),
  pool: string('The pool that is deployed, or that gets the traffic of a shift.'),
  author: string(),
  startedAt: logTime('When it began.'),
  endedAt: nullable(logTime('When it ended.')),
  status: oneOf(['running', 'deployed', 'rejected', 'unfinished', 'aborted']),
  reason: string('Why it was rejected or is unfinished; otherwise empty.'),
  previous: strings('The backends, as `pool/id`, or for a shift the pool, with the previous release. At most 100.'),
  new: strings('The same for the new release.'),
  rejected: strings('The same for a release that was rejected.'),
  servedPaths: optional(string('Internal: short hashes of the paths that the previous release served.')),
});

const BackendReleaseSchema = object({
  backend: string(),
  deployment: integer('The deployment that has last written this record.'),
  release: oneOf(['previous', 'new', 'rejected'], 'A backend counts as `new` from just before its command.'),
  pages: optional(string('Internal: how the previous release served the pages of the backend.')),
  installedBy: optional(integer('The deployment that gave it its release, if that is recent.')),
  hold: optional(
    object(
      {
        enabledSince: logTime('The hold is void once the backend has been enabled again, which changes this time.'),
        wasDraining: boolean('An operator had drained the backend, so it returns to that state.'),
        isUntouched: boolean('It was in service with the previous release, so a later deployment restores it.'),
        failed: string('The signal for which its release was rejected; otherwise empty.'),
      },
      'Present while a deployment, and not an operator, owns the state of the backend.',
    ),
  ),
});

const changed = object({ changed: boolean() });

export const DEPLOYMENT_RESPONSES = {
  'GET /v1/deployments': listOf(DeploymentSchema),
  'POST /v1/deployments': DeploymentSchema,
  'POST /v1/deployments/:id/end': DeploymentSchema,
  'GET /v1/pools/:name/releases': listOf(BackendReleaseSchema),
  'POST /v1/pools/:name/releases/forget': changed,
  'PATCH /v1/pools/:pool/backends/:name/release': changed,
  'POST /v1/shifts/plan': object({
    from: nullable(string(), 'The pool that would lose the traffic. Null if the request would start no shift.'),
    routes: array(object({ listener: string(), key: string('As in `GET /v1/topology`.') })),
  }),
} as const;

export type Deployment = Static<typeof DeploymentSchema>;
export type BackendRelease = Static<typeof BackendReleaseSchema>;
