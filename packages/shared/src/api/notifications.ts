/** Responses about the webhooks that are notified of problems. */
import Type from 'typebox';
import { oneOf, WEBHOOK_FORMATS } from '../schema/index.ts';
import { array, boolean, nullable, number, object, string } from './fields.ts';

export const NOTIFICATION_RESPONSES = {
  'POST /v1/notifications/relay': object({
    error: nullable(string(), 'Null if the receiver accepted the message.'),
    isRejected: Type.Optional(boolean('The receiver will never accept it.')),
    retryAfterMs: Type.Optional(number()),
  }),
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
