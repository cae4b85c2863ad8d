/**
 * Fuzzes HTTP/1.1 requests. The reference parses the client's bytes directly and also acts as the backend. The backend
 * must receive no additional request and none with different content.
 */
import { connect } from 'node:net';
import { areForwarded, isBeyondReference } from './agreement.ts';
import { render, requestDraft } from './draft.ts';
import { mutate, REQUEST_MUTATIONS } from './mutations.ts';
import type { SeededRandom } from '../harness/random.ts';
import { ReferenceFixture } from './reference-fixture.ts';
import { readRequests } from './reference.ts';
import { clientAddress, difference } from './round.ts';
import type { Outcome, Round } from './round.ts';

/** The reference accepts only known methods, although any token is a valid method. */
const UNKNOWN_METHOD = 'HPE_INVALID_METHOD';

export async function startRequestRound(): Promise<Round> {
  const fixture = await ReferenceFixture.start();

  async function run(random: SeededRandom): Promise<Outcome> {
    fixture.reset();
    const { names, text } = conversation(random);
    const read = await readRequests(text);
    const responses = await exchange(fixture.port, text, random);
    const { seen, errors } = await fixture.forwarded();
    const refused = /\r\nX-Flotilla-Error: ([a-z0-9-]+)\r\n/.exec(responses)?.[1] ?? '';
    const outcome = { mutations: names, result: refused === '' ? 'forwarded' : 'refused' };
    if (errors.includes(UNKNOWN_METHOD) || isBeyondReference(text))
      return { ...outcome, result: 'beyond the reference', disagreement: '' };
    const isPlain = names.every((name) => name === 'none');
    const isWhole = !isPlain || seen.length === read.requests.length;
    if (errors.length === 0 && isWhole && areForwarded(read.requests, seen)) return { ...outcome, disagreement: '' };
    return { ...outcome, disagreement: difference(text, read, { seen, errors, refused }) };
  }

  return {
    name: 'request',
    mutations: Object.keys(REQUEST_MUTATIONS),
    run,
    close: () => fixture.close(),
  };
}

/** Generates one to three pipelined requests, one of which is mutated. */
function conversation(random: SeededRandom): { names: readonly string[]; text: string } {
  const before = random.chance(0.3) ? render(requestDraft(random)) : '';
  const draft = requestDraft(random);
  const { names, text } = mutate(REQUEST_MUTATIONS, random, (change) => {
    change(draft);
    return render(draft);
  });
  return { names, text: before + text + (random.chance(0.5) ? render(requestDraft(random)) : '') };
}

/** Sends the bytes in one or two pieces, half-closes the connection, and returns everything received. */
async function exchange(port: number, text: string, random: SeededRandom): Promise<string> {
  const socket = connect({ port, host: '127.0.0.1', localAddress: clientAddress(random), allowHalfOpen: true });
  let received = '';
  socket.on('data', (chunk: Buffer) => (received += chunk.toString('latin1')));
  const ended = new Promise<void>((resolve) => {
    socket.once('end', resolve);
    socket.once('close', () => resolve());
    socket.once('error', () => resolve());
  });
  socket.setNoDelay(true);
  const cut = random.chance(0.5) ? random.integer(0, text.length) : 0;
  if (cut > 0) {
    socket.write(text.slice(0, cut), 'latin1');
    await new Promise<void>((resolve) => setImmediate(resolve));
  }
  socket.end(text.slice(cut), 'latin1');
  await ended;
  socket.destroy();
  return received;
}
