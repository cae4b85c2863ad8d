/** Responses about the webhooks that are notified of problems. */
import { oneOf, WEBHOOK_FORMATS } from '../schema/index.ts';
import { array, nullable, object, string } from './fields.ts';

export const NOTIFICATION_RESPONSES = {
  'POST /v1/notifications/test': object({
    node: string('The node that sent the message.'),
    id: string('The id that the message carries.'),
    items: array(
      object({
        urlSecret: string('The name of the secret with the URL of the webhook.'),
        format: oneOf(WEBHOOK_FORMATS),
        error: nullable(string(), 'Null if the receiver accepted the message.'),
      }),
    ),
  }),
};
