/** Responses about who owns and uses secrets and certificates. */
import type { Static } from 'typebox';
import { oneOf } from '../schema/index.ts';
import { boolean, listOf, object, optional, string, strings } from './fields.ts';

const OwnedItemSchema = object({
  kind: oneOf(['secret', 'certificate']),
  name: string(),
  owner: object({
    kind: oneOf(['app', 'cluster', 'provider']),
    name: optional(string('The name of the app or the provider.')),
  }),
  allowedApps: strings('The other apps that may use it.'),
  usingApps: strings('The apps that name it, or whose hosts get the certificate.'),
  otherUsers: strings('What names it outside of apps, such as `pool db`.'),
});

export type OwnedItem = Static<typeof OwnedItemSchema>;

export const OWNER_RESPONSES = {
  'GET /v1/owners': listOf(OwnedItemSchema),
  'PATCH /v1/owners/:kind/:name': object({ changed: boolean() }),
};
