/**
 * Sends each request on a new TLS connection with a full handshake, which wrk and h2load cannot: both resume sessions.
 * Prints the number of requests, or exits with an error if one fails.
 *
 * Arguments: URL SECONDS CONNECTIONS
 */
import { text } from 'node:stream/consumers';
import { connect, createSecureContext } from 'node:tls';

const [url = '', seconds, connections] = process.argv.slice(2);
const { hostname, port, pathname } = new URL(url);
// Every contestant supports this group. With Node's default, only some would use the costlier post-quantum one.
const secureContext = createSecureContext({ ecdhCurve: 'X25519' });
const options = {
  host: '127.0.0.1',
  port: Number(port),
  servername: hostname,
  secureContext,
  rejectUnauthorized: false,
};
const endMs = performance.now() + Number(seconds) * 1000;
let requests = 0;

async function repeat(): Promise<void> {
  while (performance.now() < endMs) {
    const socket = connect(options).setNoDelay();
    socket.write(`GET ${pathname} HTTP/1.1\r\nHost: ${hostname}\r\nConnection: close\r\n\r\n`);
    const response = await text(socket);
    if (!response.startsWith('HTTP/1.1 200')) throw new Error(`a request failed: ${response}`);
    requests += 1;
  }
}

await Promise.all(Array.from({ length: Number(connections) }, repeat));
console.log(requests);
