/** Servers for tests of the CLI that need responses which no real node sends, or no response at all. */
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { onTestFinished } from 'vitest';

/** Returns the address of a server that runs until the end of the test. */
export async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, '127.0.0.1');
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, 'listening');
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Serves lists by their name, like a node without a quorum: only local reads succeed. */
export function serveLists(lists: Readonly<Record<string, readonly unknown[]>>, token?: string): Promise<string> {
  return serve(({ url = '', headers }, response) => {
    const items = lists[/^\/v1\/(\w+)\?consistency=local$/.exec(url)?.[1] ?? ''];
    const refuse = (status: number, code: string) =>
      response.writeHead(status).end(JSON.stringify({ error: { code, message: code, retry: 'no' } }));
    if (url === '/live') response.end('{"live":true}');
    else if (token !== undefined && headers.authorization !== `Bearer ${token}`) refuse(401, 'UNAUTHENTICATED');
    else if (items === undefined) refuse(503, 'NO_QUORUM');
    else response.end(JSON.stringify({ items }));
  });
}

export const serveNothing = (): Promise<string> => serve(() => undefined);

export const serveResets = (): Promise<string> => serve(({ socket }) => socket.destroy());
