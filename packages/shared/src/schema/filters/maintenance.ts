/** Schema of the `maintenance` filter. */
import Type from 'typebox';
import { orNull, withDefault } from '../language/build.ts';
import { durationMs, responseBody, text } from '../language/fields.ts';
import { defineFilter, filterSchema } from './define.ts';

const HTML = 'text/html; charset=utf-8';

export const maintenance = defineFilter({
  schema: filterSchema('maintenance', 'Responds with status 503 and a maintenance page.', {
    enabled: withDefault(Type.Boolean({ description: 'If false, the filter lets all requests pass.' }), true),
    retryAfterMs: withDefault(
      durationMs(0, 'The time in Retry-After, which is rounded up to seconds. 0 omits the header.'),
      300_000,
    ),
    contentType: withDefault(text('The media type of `body`, such as `application/json` for an API.'), HTML),
    body: orNull(responseBody('The page, which is sent as UTF-8. If null, a built-in page in English is sent.')),
  }),
  check({ contentType, body }, path, { errors }) {
    if (body === null && contentType !== HTML)
      errors.add(`${path}.contentType`, 'needs a body, because the built-in page is HTML');
  },
});
