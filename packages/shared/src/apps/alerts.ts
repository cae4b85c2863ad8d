/** When the failures of an app are the problem `site-failing`. */
import Type from 'typebox';
import { closed, sparse, withDefault } from '../schema/index.ts';

export const DEFAULT_FAILURE_RATIO = 0.1;
/** It takes this long to tell an outage from a restart. */
const AFTER_MIN_MS = 30_000;
const AFTER_MAX_MS = 86_400_000;

export const AlertsSchema = sparse(
  12,
  closed(
    {
      failureRatio: withDefault(
        Type.Number({ minimum: 0.001, maximum: 1, description: "The share of a host's requests that must fail." }),
        DEFAULT_FAILURE_RATIO,
      ),
      afterMs: Type.Optional(
        Type.Integer({
          minimum: AFTER_MIN_MS,
          maximum: AFTER_MAX_MS,
          description: 'How long they must keep failing. By default, that is about 30 s on a busy site.',
        }),
      ),
      muted: withDefault(
        Type.Boolean({ description: "If true, failures of the app's hosts count as planned, and send no message." }),
        false,
      ),
    },
    'When failing requests are a problem.',
  ),
);

export interface AppAlerts {
  readonly failureRatio?: number;
  readonly afterMs?: number;
  readonly muted?: boolean;
}
