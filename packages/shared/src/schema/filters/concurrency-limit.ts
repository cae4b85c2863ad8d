/** Schema of the `concurrency-limit` filter. */
import Type from 'typebox';
import { SINCE } from '../../traversal.ts';
import { id, oneOf, sparse } from '../language/build.ts';
import { defineFilter, filterSchema } from './define.ts';

const schema = filterSchema('concurrency-limit', 'Limits the requests that one client address can have in progress.', {
  name: id('Filters with the same name count their requests together.'),
  requests: Type.Integer({
    minimum: 1,
    maximum: 1_000_000,
    description: 'The number of requests in progress on each node. Further ones get 429.',
  }),
  scope: sparse(8, oneOf(['thread', 'node'], 'Has no effect: with either value, the limit holds for each node.')),
});

export const concurrencyLimit = defineFilter({ schema: Object.assign(schema, { [SINCE]: 7 }) as typeof schema });
