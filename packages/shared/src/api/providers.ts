/** The responses of the provider routes. */
import type { Static } from 'typebox';
import { oneOf } from '../schema/index.ts';
import { array, boolean, integer, listOf, logTime, map, nullable, object, string } from './fields.ts';

const ProviderSchema = object({
  name: string(),
  node: nullable(string(), 'Null if the provider runs on the leader instead of on each node.'),
  state: oneOf(
    ['running', 'failing', 'disabled'],
    '`failing`: its source is unreachable, or its node does not respond. `disabled`: the responsible node lacks its settings.',
  ),
  error: string('Why it is not running, or empty.'),
  since: logTime('When `state` last changed.'),
  resources: map(integer(), 'The number of resources of each kind, including rejected ones.'),
  rejectedCount: integer(),
  rejected: array(
    object({
      kind: nullable(string(), 'Null if the object yields no resource.'),
      name: nullable(string()),
      object: string('What the resource was derived from, such as `HTTPRoute shop/cart`.'),
      reason: string(),
    }),
    'The first 1,000.',
  ),
});

export type ProviderStatus = Static<typeof ProviderSchema>;

export const PROVIDER_RESPONSES = {
  'GET /v1/providers': listOf(ProviderSchema),
  'DELETE /v1/providers/:name': object({
    name: string(),
    found: boolean('False if there is no such provider, or it was already removed.'),
    removed: integer('The number of resources that were removed.'),
  }),
} as const;
