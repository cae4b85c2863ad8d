/** `GET /v1/backup`: the whole replicated state as one document. */
import { Readable } from 'node:stream';
import { FlotillaError } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import type { FastifyInstance } from 'fastify';
import Type from 'typebox';
import { captureBackup } from '../../state-machine/index.ts';
import type { ApiContext } from '../context.ts';
import { fresh, ReadQuery } from '../exchange.ts';
import { addRoute } from '../route.ts';

const BackupQuery = closed({
  ...ReadQuery.properties,
  secrets: Type.Optional(
    Type.Boolean({
      description:
        'Include private keys, in their encrypted form. A backup without them cannot be restored if the configuration has any.',
    }),
  ),
});

export function backupRoutes(app: FastifyInstance, context: ApiContext): void {
  // One at a time: each is held in memory whole.
  let backingUp = false;
  addRoute(
    app,
    'GET /v1/backup',
    {
      config: { role: 'admin' },
      schema: { tags: ['cluster'], summary: 'Create a backup', querystring: BackupQuery },
    },
    async (request, reply) => {
      const host = await fresh(context, request, reply);
      const secrets = (request.query as { secrets?: boolean }).secrets === true;
      if (backingUp) throw new FlotillaError('TOO_MANY', 'this node is already creating a backup');
      backingUp = true;
      try {
        const parts = await inTurns(captureBackup(host.state, secrets));
        return await reply.type('application/json; charset=utf-8').send(Readable.from(parts));
      } finally {
        backingUp = false;
      }
    },
  );
}

/**
 * In memory before it is sent: a reader that is slow must not hold a moment of the pin table. As bytes, not as text: a response
 * counts the bytes of a text, its socket the characters. Where only the first reach the mark, the response waits for ever for
 * the socket to say that there is room again.
 */
async function inTurns(parts: ReturnType<typeof captureBackup>): Promise<Buffer[]> {
  const pieces: Buffer[] = [];
  for (const part of parts) {
    pieces.push(Buffer.from(typeof part === 'string' ? part : Buffer.from(part).toString('base64')));
    await new Promise((resolve) => void setImmediate(resolve));
  }
  return pieces;
}
