/** `GET /v1/backup`: the whole replicated state as one document. */
import { Readable } from 'node:stream';
import { FlotillaError } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import type { FastifyInstance } from 'fastify';
import Type from 'typebox';
import { captureBackup } from '../../state-machine/index.ts';
import type { ApiContext } from '../context.ts';
import { fresh, ReadQuery } from '../exchange.ts';
import { routeGroup } from '../route.ts';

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
  // Only one backup runs at a time, because each is held in memory.
  let backingUp = false;
  routeGroup(app, context, 'cluster').add('GET /v1/backup', {
    summary: 'Create a backup',
    querystring: BackupQuery,
    async handle(request, reply) {
      const host = await fresh(context, request, reply);
      const secrets = (request.query as { secrets?: boolean }).secrets === true;
      if (backingUp) throw new FlotillaError('TOO_MANY', 'this node is already creating a backup');
      backingUp = true;
      try {
        const parts = await bufferParts(captureBackup(host.state, secrets));
        return await reply.type('application/json; charset=utf-8').send(Readable.from(parts));
      } finally {
        backingUp = false;
      }
    },
  });
}

/**
 * Buffers the backup, so that a slow client does not keep a snapshot of the pin table open.
 *
 * The parts must be buffers. For a string, the response counts bytes but its socket counts characters. If only the byte
 * count reaches the high-water mark, the response waits forever for a drain event.
 */
export async function bufferParts(parts: ReturnType<typeof captureBackup>): Promise<Buffer[]> {
  const pieces: Buffer[] = [];
  for (const part of parts) {
    pieces.push(Buffer.from(typeof part === 'string' ? part : Buffer.from(part).toString('base64')));
    await new Promise((resolve) => void setImmediate(resolve));
  }
  return pieces;
}
