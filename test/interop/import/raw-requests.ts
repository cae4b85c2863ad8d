/** A client that sends requests byte for byte, because Node's client corrects methods and joins headers. */
import { connect } from 'node:net';

export interface RawRequest {
  /** The request line and the headers. */
  readonly head: string;
  readonly source: string;
}

const PARALLEL_COUNT = 8;

/** Returns `served` for each request that has reached an echo backend, and otherwise the status or `closed`. */
export async function sendAll(requests: readonly RawRequest[], port: number): Promise<string[]> {
  const results: string[] = [];
  const queue = requests.entries();
  const work = async (): Promise<void> => {
    for (const [at, request] of queue) {
      const response = await sendRaw(request, port);
      results[at] = /^x-echo:/im.test(response) ? 'served' : response.slice(9, 12) || 'closed';
    }
  };
  await Promise.all(Array.from({ length: PARALLEL_COUNT }, work));
  return results;
}

/** Returns all that arrives until the connection closes. */
export function sendRaw({ head, source }: RawRequest, port: number): Promise<string> {
  return new Promise((settle) => {
    let response = '';
    const socket = connect({ host: '127.0.0.1', port, localAddress: source });
    socket.write(`${head}\r\nConnection: close\r\n\r\n`, 'latin1');
    socket.on('data', (chunk: Buffer) => (response += chunk.toString('latin1')));
    // A reset is one way to refuse a request, and `close` follows it.
    socket.on('error', () => undefined);
    socket.on('close', () => settle(response));
  });
}
