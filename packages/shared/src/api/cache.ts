/** Responses about the response cache. */
import { confirmation } from './blocks.ts';
import { boolean, object, string, strings } from './fields.ts';

export const CACHE_RESPONSES = {
  'POST /v1/cache/purge': object({
    host: string('In canonical form.'),
    pathPrefix: string('`/` for the whole host.'),
    isExact: boolean('True if only the URL with this path and the given query was removed.'),
    isServed: boolean('False if no route has the host.'),
    isCached: boolean('False if no route with a cache filter has the host.'),
    ...confirmation,
    warnings: strings('Why this purge may have removed nothing, or more than one URL.'),
  }),
};
