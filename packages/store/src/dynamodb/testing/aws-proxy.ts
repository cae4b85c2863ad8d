/** A loopback proxy in front of dynalite that injects AWS errors, delays and lost responses. */
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';

export interface Request {
  /** Such as `GetItem`. */
  readonly action: string;
  readonly accessKey: string;
  readonly token: string | undefined;
  /** The request time according to the client's clock. */
  readonly sentMs: number;
  readonly body: string;
}

export interface AwsResponse {
  readonly status: number;
  readonly body: object;
  readonly headers?: Readonly<Record<string, string>>;
}

/** `lost`: the request is executed, but the connection closes before the response. `silent`: the request is ignored. */
export type Behavior = 'pass' | 'lost' | 'silent' | AwsResponse | { readonly delayMs: number };

/** Builds an error response in the AWS format, with the service name before the error name. */
export function awsError(name: string, message: string, service = 'com.amazonaws.dynamodb.v20120810'): AwsResponse {
  return { status: 400, body: { __type: `${service}#${name}`, message } };
}

export class AwsProxy {
  readonly requests: Request[] = [];
  behavior: (request: Request) => Behavior = () => 'pass';
  readonly #server: Server = createServer((request, response) => void this.#serve(request, response));
  readonly #target: string;

  constructor(target: string) {
    this.#target = target;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  start(): Promise<void> {
    return new Promise((resolve) => void this.#server.listen(0, '127.0.0.1', resolve));
  }

  close(): Promise<void> {
    this.#server.closeAllConnections();
    return new Promise((resolve) => void this.#server.close(() => resolve()));
  }

  async #serve(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    const parts: Buffer[] = [];
    for await (const part of incoming) parts.push(part as Buffer);
    const headers = incoming.headers as Record<string, string>;
    const request = {
      action: headers['x-amz-target']?.split('.')[1] ?? '',
      accessKey: /Credential=([^/]+)/.exec(headers['authorization'] ?? '')?.[1] ?? '',
      token: headers['x-amz-security-token'],
      sentMs: Date.parse((headers['x-amz-date'] ?? '').replace(/(....)(..)(..T..)(..)(..Z)/, '$1-$2-$3:$4:$5')),
      body: Buffer.concat(parts).toString(),
    };
    this.requests.push(request);
    const behavior = this.behavior(request);
    if (behavior === 'silent') return;
    if (typeof behavior === 'object' && 'status' in behavior) return send(response, behavior);
    const {
      'content-type': type = '',
      'x-amz-target': target = '',
      authorization = '',
      'x-amz-date': date = '',
    } = headers;
    const upstream = await fetch(this.#target, {
      method: 'POST',
      headers: { 'content-type': type, 'x-amz-target': target, authorization, 'x-amz-date': date },
      body: request.body,
    });
    const body = (await upstream.json()) as object;
    if (behavior === 'lost') return void response.destroy();
    if (typeof behavior === 'object') await sleep(behavior.delayMs);
    send(response, { status: upstream.status, body });
  }
}

function send(response: ServerResponse, { status, body, headers = {} }: AwsResponse): void {
  response.writeHead(status, { 'content-type': 'application/x-amz-json-1.0', ...headers });
  response.end(JSON.stringify(body));
}
