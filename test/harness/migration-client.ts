/**
 * The backend and the client of `switch-from-haproxy.test.ts`. Until SIGTERM, it sends one request after the other, and
 * appends a line for each to the file `requests`: the content of the file `step`, and the balancer or the error.
 */
import { once } from 'node:events';
import { appendFileSync, readFileSync } from 'node:fs';
import { createServer, get, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

const PAUSE_MS = 40;
/** Allows for a lost SYN, but not for the 5 s that nodes wait after another program has given an address up. */
const TIMEOUT_MS = 4_000;

createServer(({ headers, socket }, response) => {
  const program = headers['x-request-id'] === undefined ? 'haproxy' : 'flotilla';
  response.end(`${program} n${socket.remoteAddress?.split('.').at(-1)}`);
}).listen(3000, '10.0.0.11');

async function request(): Promise<string> {
  try {
    const sent = get('http://10.0.0.100/', { agent: false, signal: AbortSignal.timeout(TIMEOUT_MS) });
    const [response] = (await once(sent, 'response')) as [IncomingMessage];
    const body = await text(response);
    return response.statusCode === 200 ? body : `status ${response.statusCode}`;
  } catch (error) {
    return String((error as NodeJS.ErrnoException).code);
  }
}

process.once('SIGTERM', () => process.exit(0));
for (;;) {
  const step = readFileSync('step', 'utf8').trim();
  appendFileSync('requests', `${step} ${await request()}\n`);
  await sleep(PAUSE_MS);
}
