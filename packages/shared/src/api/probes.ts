/** The results of the probes of apps. */
import type { Static } from 'typebox';
import { oneOf } from '../schema/index.ts';
import { array, integer, nullable, object, string } from './fields.ts';

const ProbeOutcomeSchema = object({
  id: string('The same for as long as the probe is unchanged.'),
  app: string(),
  url: string('Without its query.'),
  result: oneOf(
    ['passed', 'failed', 'paused', 'invalid', 'unsent'] as const,
    '`paused`: the app is in maintenance, or waits for its first certificate. `invalid`: its secret or listener rules it out. `unsent`: the node could not send it.',
  ),
  detail: string('It quotes nothing of the secret or the response.'),
  status: nullable(integer(), 'The HTTP status, if one was received.'),
  route: nullable(string(), "The listener and the ID of the app's route that has got it."),
  pool: nullable(string(), 'The pool that has got it.'),
  revision: integer('The revision of the configuration that it has tested.'),
});

export type ProbeOutcome = Static<typeof ProbeOutcomeSchema>;

const ProbeOutcomesSchema = object({ items: array(ProbeOutcomeSchema) });

export const PROBE_RESPONSES = {
  'POST /v1/apps/:name/probes': ProbeOutcomesSchema,
  'POST /v1/pools/:pool/backends/:name/app-probes': ProbeOutcomesSchema,
};
