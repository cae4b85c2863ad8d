/** Schema of the sessions of a `udp` listener. */
import Type from 'typebox';
import { closed } from './build.ts';

export const ListenerUdpSchema = closed(
  {
    responses: Type.Integer({ minimum: 0, maximum: 1_000, description: 'The responses to expect for each datagram.' }),
  },
  'The sessions of a `udp` listener.',
);
