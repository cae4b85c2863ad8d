/** Tests that one fetch serves many clients, and that no client holds up another. */
import { once } from 'node:events';
import type { ServerResponse } from 'node:http';
import { connect } from 'node:net';
import { waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { FRESH, startCachedSite } from '../../testing/cached-site.ts';

const CLIENTS_COUNT = 20;
const PRIVATE = { 'cache-control': 'private' };

/** The backend holds each request until the test responds to it. */
async function startHoldingSite() {
  const held: ServerResponse[] = [];
  const site = await startCachedSite((_, response) => void held.push(response), {
    filters: [{ type: 'cache', lifetimeMs: 60_000 }],
  });
  const untilHeld = (count: number) =>
    waitFor(`${count} requests at the backend`, () => held.length >= count, { everyMs: 2 });
  const openCount = (): number => site.proxies.reduce((sum, { connections }) => sum + connections.size, 0);
  return {
    ...site,
    held,
    untilHeld,
    /** Resolves when the proxies have the connections of all clients. */
    async crowd() {
      const wantedCount = openCount() + CLIENTS_COUNT;
      const all = Promise.all(Array.from({ length: CLIENTS_COUNT }, async () => (await site.get()).text));
      await waitFor('the clients', () => openCount() >= wantedCount && held.length > 0, { everyMs: 2 });
      return { all };
    },
    /** Sends a request, and never reads. */
    async idleClient() {
      const socket = connect(site.proxies[0].port, '127.0.0.1').pause();
      onTestFinished(() => void socket.destroy());
      await once(socket, 'connect');
      socket.write('GET / HTTP/1.1\r\nHost: site.test\r\n\r\n');
      await untilHeld(1);
      return socket;
    },
  };
}

it('fetches once for the clients of two threads', async () => {
  const site = await startHoldingSite();
  const { all } = await site.crowd();
  site.held[0]!.writeHead(200, FRESH).end('page');
  expect([new Set(await all), site.held.length]).toEqual([new Set(['page']), 1]);
});

it('sends all clients of a private page to the backend together, as soon as its head has arrived', async () => {
  const site = await startHoldingSite();
  const { all } = await site.crowd();
  site.held[0]!.writeHead(200, PRIVATE).flushHeaders();
  await site.untilHeld(CLIENTS_COUNT);
  for (const response of site.held.slice(1)) response.writeHead(200, PRIVATE);
  for (const [at, response] of site.held.entries()) response.end(String(at));
  expect(new Set(await all).size).toBe(CLIENTS_COUNT);
  const next = await site.crowd();
  await site.untilHeld(2 * CLIENTS_COUNT);
  for (const response of site.held.slice(CLIENTS_COUNT)) response.end();
  await next.all;
});

it('sends all clients to the backend together after a status that is not stored', async () => {
  const site = await startHoldingSite();
  const { all } = await site.crowd();
  site.held[0]!.writeHead(302, FRESH).end();
  await site.untilHeld(CLIENTS_COUNT);
  for (const response of site.held.slice(1)) response.end();
  await all;
});

it('serves the others although the first client does not read', async () => {
  const site = await startHoldingSite();
  await site.idleClient();
  const { all } = await site.crowd();
  site.held[0]!.writeHead(200, FRESH).end('x'.repeat(1_000_000));
  expect([new Set((await all).map(({ length }) => length)), site.held.length]).toEqual([new Set([1_000_000]), 1]);
});

it('lets one of the others fetch if the first client leaves', async () => {
  const site = await startHoldingSite();
  const first = await site.idleClient();
  const { all } = await site.crowd();
  first.resetAndDestroy();
  await site.untilHeld(2);
  site.held[1]!.writeHead(200, FRESH).end('page');
  expect([new Set(await all), site.held.length]).toEqual([new Set(['page']), 2]);
});

it('stops waiting for a long poll', async () => {
  const site = await startHoldingSite();
  const { all } = await site.crowd();
  let skipsCount = 0;
  await waitFor('all requests at the backend', async () => {
    // On a busy machine, unlimited skips would reach the response timeout before the requests reach the backend.
    if (skipsCount++ < 4) await site.skip(5_000);
    return site.held.length === CLIENTS_COUNT;
  });
  for (const response of site.held) response.end('event');
  expect(new Set(await all)).toEqual(new Set(['event']));
});

it('gives a response that was in flight during a purge only to its own client', async () => {
  const site = await startHoldingSite();
  const first = site.get();
  await site.untilHeld(1);
  site.purge({ host: 'site.test' });
  const { all } = await site.crowd();
  await site.untilHeld(2);
  site.held[1]!.writeHead(200, FRESH).end('new');
  expect(new Set(await all)).toEqual(new Set(['new']));
  site.held[0]!.writeHead(200, FRESH).end('old');
  expect([(await first).text, (await site.get()).text]).toEqual(['old', 'new']);
});

it('lets the clients of a stream pass together, but waits for a slow body that has a lifetime of its own', async () => {
  const [slow, stream] = [await startHoldingSite(), await startHoldingSite()];
  const [readers, listeners] = [await slow.crowd(), await stream.crowd()];
  slow.held[0]!.writeHead(200, FRESH).write('first ');
  stream.backend.handler = (_, response) => void stream.held.push(response.writeHead(200));
  stream.held[0]!.writeHead(200).write('event');
  await stream.untilHeld(CLIENTS_COUNT);
  for (const response of stream.held) response.end();
  await listeners.all;
  expect(slow.held).toHaveLength(1);
  slow.held[0]!.end('last');
  expect(new Set(await readers.all)).toEqual(new Set(['first last']));
});
