/** Schema of the `mirror` filter. */
import Type from 'typebox';
import { id, orNull, withDefault } from '../language/build.ts';
import { durationMs, ratio, text } from '../language/fields.ts';
import { checkTemplate } from '../routes/relations-conditions.ts';
import { defineFilter, filterSchema } from './define.ts';

const COPIED_BODY_MAX_BYTES = 16 * 1024 * 1024;
const PENDING_MAX_COUNT = 4_096;

export const mirror = defineFilter({
  schema: filterSchema('mirror', 'Sends copies of requests to another pool, and discards its responses.', {
    pool: id('The pool that gets the copies.'),
    ratio: withDefault(ratio('The fraction of requests to copy, from 0 (none) to 1 (all).'), 1),
    host: orNull(text('Replaces the Host header of the copies.')),
    path: orNull(
      text('Replaces the path of the copies, and the query too if it contains a `?`. It can contain variables.'),
    ),
    includeBody: withDefault(Type.Boolean({ description: 'If false, the copies have no body.' }), true),
    maxBodyBytes: withDefault(
      Type.Integer({
        minimum: 0,
        maximum: COPIED_BODY_MAX_BYTES,
        description: 'Requests with a larger body are not copied, unless `includeBody` is false.',
      }),
      1024 * 1024,
    ),
    maxPending: withDefault(
      Type.Integer({
        minimum: 1,
        maximum: PENDING_MAX_COUNT,
        description: 'Copies are skipped while this many wait for a response from the pool, per proxy thread.',
      }),
      128,
    ),
    timeoutMs: withDefault(durationMs(10, 'The time within which the response to a copy must be complete.'), 5_000),
  }),
  pools: ['pool'],
  check(config, path, { errors }) {
    if (config.path === null) return;
    checkTemplate(config.path, `${path}.path`, errors);
    if (!/^(\/|%\{)/.test(config.path)) errors.add(`${path}.path`, 'must begin with "/" or a variable');
  },
});
