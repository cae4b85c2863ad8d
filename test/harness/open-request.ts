/** Keeps a request in flight by withholding the end of its body, which the sample backend waits for. */
import { once } from 'node:events';
import { type IncomingMessage, request as httpRequest } from 'node:http';
import type { ClusterNode } from './cluster.ts';

export interface OpenRequest {
  /** Sends the end of the body. Resolves with the status, and rejects if the connection broke. */
  finish(): Promise<number | undefined>;
}

/** Resolves when the node has accepted the request. */
export async function openRequest({ webPort }: ClusterNode): Promise<OpenRequest> {
  const headers = { expect: '100-continue' };
  const request = httpRequest({ host: '127.0.0.1', port: webPort, method: 'POST', headers, agent: false });
  const response = once(request, 'response') as Promise<[IncomingMessage]>;
  const refused = response.then(([{ statusCode }]) => {
    throw new Error(`the request got status ${statusCode} instead of 100 Continue`);
  });
  await Promise.race([once(request, 'continue'), refused]);
  return {
    async finish() {
      request.end('end');
      const [message] = await response;
      await once(message.resume(), 'end');
      return message.statusCode;
    },
  };
}
