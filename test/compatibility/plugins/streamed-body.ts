/**
 * A plug-in for 0.4.0 that uses what that version added: streamed response bodies. It stands for the code of users: if
 * it no longer compiles or runs, fix the interface, not this file.
 */
import { Readable } from 'node:stream';
import type { FilterFactory } from '@flotilla/plugin';

const streamedBody: FilterFactory<unknown> = () => ({
  onRequest() {
    const body: AsyncIterable<Uint8Array> = Readable.from([Buffer.from('stre'), Buffer.from('amed')]);
    return { status: 200, body, bodyBytes: 8 };
  },
});

export default streamedBody;
