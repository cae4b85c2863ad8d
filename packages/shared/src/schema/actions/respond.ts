/** The `respond` action: a fixed response. */
import Type from 'typebox';
import { closed, headerMap, sparse, withDefault } from '../language/build.ts';
import { finalStatus, responseBody } from '../language/fields.ts';
import { HEADER_EDITS_MAX_COUNT, HEADER_VALUE_MAX_CHARS } from '../limits.ts';
import { checkHeaderTemplates } from '../routes/relations-conditions.ts';
import { defineAction } from './define.ts';

const RespondSchema = closed(
  {
    status: withDefault(finalStatus('The HTTP status that clients get, such as 410 for a page that is gone.'), 200),
    headers: withDefault(
      headerMap(
        HEADER_VALUE_MAX_CHARS,
        HEADER_EDITS_MAX_COUNT,
        'The response headers. Values can contain variables. The default Content-Type is plain text.',
      ),
      {},
    ),
    body: withDefault(responseBody('The body, which is sent as UTF-8.'), ''),
  },
  'Sends a fixed response instead of forwarding the request.',
);

export const respond = defineAction({
  type: 'respond',
  level: 5,
  noun: 'respond',
  restricts: true,
  fields: { respond: sparse(5, RespondSchema) },
  explained: { status: Type.Integer() },
  conflict: () => 'has respond and also a pool or a redirect; remove one of them',
  checkHttp(route, path, { errors }) {
    if (route.respond === undefined) return;
    const { status, headers, body } = route.respond;
    checkHeaderTemplates(headers, `${path}.respond.headers`, errors);
    if (body !== '' && [204, 205, 304].includes(status))
      errors.add(`${path}.respond.body`, `must be empty, because status ${status} has no body`);
  },
  templates: (route) => ({ 'respond.headers': route.respond?.headers }),
  settings: (route) => route.respond as NonNullable<typeof route.respond>,
  describe: ({ status }) => String(status),
});
