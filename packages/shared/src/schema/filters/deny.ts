/** Schema of the `deny` filter. */
import Type from 'typebox';
import { headerMap, orNull, withDefault } from '../language/build.ts';
import { ratio, responseBody } from '../language/fields.ts';
import { HEADER_EDITS_MAX_COUNT, HEADER_VALUE_MAX_CHARS } from '../limits.ts';
import { checkHeaderTemplates } from '../routes/relations-conditions.ts';
import { defineFilter, filterSchema } from './define.ts';

export const deny = defineFilter({
  schema: filterSchema('deny', 'Rejects the requests that meet the conditions in `when`, or all without it.', {
    status: withDefault(
      Type.Integer({
        minimum: 400,
        maximum: 599,
        description: 'The HTTP status of the rejection. 404 hides that the path exists.',
      }),
      403,
    ),
    headers: withDefault(
      headerMap(
        HEADER_VALUE_MAX_CHARS,
        HEADER_EDITS_MAX_COUNT,
        'The response headers. Values can contain variables. The default Content-Type of a `body` is plain text.',
      ),
      {},
    ),
    body: orNull(responseBody("The body, which is sent as UTF-8. If null, the proxy's JSON error is sent.")),
    ratio: withDefault(
      ratio('The fraction of these requests to reject, chosen at random, from 0 (none) to 1 (all).'),
      1,
    ),
  }),
  check({ headers, body }, path, { errors }) {
    checkHeaderTemplates(headers, `${path}.headers`, errors);
    if (body === null && Object.keys(headers).some((name) => name.toLowerCase() === 'content-type'))
      errors.add(`${path}.headers`, 'has a Content-Type, but there is no body; add one or remove the header');
  },
});
