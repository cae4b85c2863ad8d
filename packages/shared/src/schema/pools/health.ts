/** Schema of the health check fields that examine what a backend sends. Their rules are in `relations-health.ts`. */
import Type from 'typebox';
import { closed, type CompleteStatic, id, oneOf, sparse } from '../language/build.ts';
import { text } from '../language/fields.ts';

const STEPS_MAX_COUNT = 32;

const StepSchema = closed(
  {
    send: sparse(5, text('Text to send. `\\r`, `\\n`, `\\t`, `\\\\` and `\\xHH` are escape sequences.')),
    sendHex: sparse(5, text('Bytes to send, as pairs of hexadecimal digits. Spaces are ignored.')),
    expect: sparse(5, text('Text to wait for, with the same escape sequences as `send`.')),
    expectHex: sparse(5, text('Bytes to wait for, as pairs of hexadecimal digits.')),
    expectRegex: sparse(5, text('A regular expression to wait for. `^` matches at the start of each line.')),
  },
  'One step of a TCP health check. It sends, waits for a response, or does both in this order.',
);

export const HEALTH_CONTENT_FIELDS = {
  expectBody: sparse(5, text('For `http`: text that the first 64 KiB of the body must contain.')),
  expectBodyRegex: sparse(5, text('For `http`: a regular expression that the first 64 KiB of the body must match.')),
  rejectBody: sparse(5, text('For `http`: text that the first 64 KiB of the body must not contain.')),
  rejectBodyRegex: sparse(
    5,
    text('For `http`: a regular expression that the first 64 KiB of the body must not match.'),
  ),
  steps: sparse(
    5,
    Type.Array(StepSchema, {
      minItems: 1,
      maxItems: STEPS_MAX_COUNT,
      description: 'For `tcp`: what to send and to expect after connecting.',
    }),
  ),
  user: sparse(
    5,
    text('The user name for `redis` (by default none), `postgresql` (`postgres`) and `mysql` (`flotilla`).'),
  ),
  passwordSecret: sparse(
    5,
    id('For `redis`, and `postgresql` with `role`: the name of the secret that holds the password.'),
  ),
  database: sparse(5, text('For `postgresql`: the database name. By default, it equals the user name.')),
  role: sparse(
    5,
    oneOf(
      ['master', 'replica', 'primary', 'standby'],
      'The required replication role. For `redis`: `master`, or a `replica` that is connected to it. For `postgresql`: `primary` or `standby`; the check must then be able to log in.',
      { primary: 8, standby: 8 },
    ),
  ),
};

export type HealthStep = CompleteStatic<typeof StepSchema>;
