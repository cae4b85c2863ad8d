/** Schema of the `error-page` filter. */
import Type from 'typebox';
import { withDefault } from '../language/build.ts';
import { responseBody, text } from '../language/fields.ts';
import { defineFilter, filterSchema } from './define.ts';
import { statusFields } from './statuses.ts';

export const errorPage = defineFilter({
  schema: filterSchema('error-page', 'Replaces the body of error responses with a page.', {
    ...statusFields(400, 'of the responses that get the page'),
    includeBackends: withDefault(
      Type.Boolean({ description: 'Also replaces the responses of backends, not only those that Flotilla generates.' }),
      false,
    ),
    contentType: withDefault(
      text('The media type of `body`, such as `application/json` for an API.'),
      'text/html; charset=utf-8',
    ),
    body: responseBody('The page, which is sent as UTF-8.'),
  }),
  check({ statuses, statusClasses }, path, { errors }) {
    if (statuses.length === 0 && statusClasses.length === 0)
      errors.add(path, 'needs statuses, such as [404], or statusClasses, such as [5xx]');
  },
});
