/** Tests the HTTP client against a real server that responds, stalls or breaks the connection. */
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { freePorts } from '../testing/ports.ts';
import { sendRequest } from './http-client.ts';

const GET = { method: 'GET', agent: false } as const;

async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, '127.0.0.1');
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

it('sends the path unchanged and returns an error status as a response', async () => {
  const url = await serve((request, response) => void response.writeHead(404).end(request.url));
  const path = "/a/../b?c='d'";
  expect(await sendRequest(url, { ...GET, path })).toMatchObject({ status: 404, text: path });
});

it('reports that a request was not sent if the connection is refused', async () => {
  const [port] = await freePorts(1);
  const expected = { code: 'ECONNREFUSED', wasSent: false };
  await expect(sendRequest(`http://127.0.0.1:${port}`, GET)).rejects.toMatchObject(expected);
});

it('reports that a request was sent if the server does not respond in time', async () => {
  const url = await serve(() => undefined);
  const expected = { message: 'response timed out', wasSent: true };
  await expect(sendRequest(url, { ...GET, idleTimeoutMs: 200 })).rejects.toMatchObject(expected);
});

it('rejects a truncated response', async () => {
  const url = await serve((_request, response) => {
    response.writeHead(200, { 'content-length': 10 }).write('abc', () => response.destroy());
  });
  await expect(sendRequest(url, GET)).rejects.toThrow('the response was incomplete');
});

it('rejects a response above the size limit without waiting for its end', async () => {
  const url = await serve((_request, response) => void response.write('x'.repeat(101)));
  await expect(sendRequest(url, { ...GET, responseMaxBytes: 100 })).rejects.toThrow('the response is too large');
});
