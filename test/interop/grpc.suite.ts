/**
 * Runs grpc-js on both sides of a real node, with TLS to the client: the four call types, deadlines, cancellation and
 * draining.
 */
import { EventEmitter, once } from 'node:events';
import {
  connectivityState,
  credentials,
  makeGenericClientConstructor,
  Metadata,
  Server,
  ServerCredentials,
  status,
} from '@grpc/grpc-js';
import type {
  ChannelCredentials,
  Client,
  ClientDuplexStream,
  ClientReadableStream,
  ClientWritableStream,
  ServerDuplexStream,
  ServerReadableStream,
  ServerUnaryCall,
  ServerWritableStream,
  ServiceDefinition,
  ServiceError,
  sendUnaryData,
} from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { TestAuthority } from '@flotilla/dataplane/testing';
import { waitFor } from '@flotilla/shared/testing';
import { Edge } from './edge.ts';

const MESSAGES = 50;
const DEADLINE_MS = 300_000;

/** Messages are raw bytes, because only the transport is under test. */
const same = (value: Buffer): Buffer => value;
const method = (name: string, requestStream: boolean, responseStream: boolean) => ({
  path: `/interop.Echo/${name}`,
  requestStream,
  responseStream,
  requestSerialize: same,
  requestDeserialize: same,
  responseSerialize: same,
  responseDeserialize: same,
});
const service: ServiceDefinition = {
  unary: method('Unary', false, false),
  upload: method('Upload', true, false),
  download: method('Download', false, true),
  chat: method('Chat', true, true),
};

type Callback = (error: ServiceError | null, value?: Buffer) => void;
interface Echo extends Client {
  unary(value: Buffer, metadata: Metadata, options: { deadline?: number }, reply: Callback): unknown;
  upload(reply: Callback): ClientWritableStream<Buffer>;
  download(value: Buffer): ClientReadableStream<Buffer>;
  chat(): ClientDuplexStream<Buffer, Buffer>;
}

describe('gRPC', () => {
  let edge: Edge;
  let server: Server;
  let client: Echo;
  let cancelled = 0;
  /** Emits `call` when the backend receives a call that it will never respond to. */
  const stalled = new EventEmitter<{ call: [ServerUnaryCall<Buffer, Buffer>] }>();

  beforeAll(async () => {
    server = new Server();
    server.addService(service, {
      unary: (call: ServerUnaryCall<Buffer, Buffer>, reply: sendUnaryData<Buffer>) => {
        const text = call.request.toString();
        if (text === 'never') stalled.emit('call', call);
        else if (text === 'refuse') reply({ code: status.FAILED_PRECONDITION, details: 'not today' });
        else reply(null, Buffer.from(`${text}, ${String(call.metadata.get('x-who')[0])}`));
      },
      upload: (call: ServerReadableStream<Buffer, Buffer>, reply: sendUnaryData<Buffer>) => {
        let bytes = 0;
        call.on('data', (part: Buffer) => (bytes += part.length));
        call.on('end', () => reply(null, Buffer.from(String(bytes))));
      },
      download: (call: ServerWritableStream<Buffer, Buffer>) => {
        call.on('cancelled', () => cancelled++);
        if (call.request.toString() === 'endless') call.write(Buffer.from('first'));
        else {
          for (let count = 0; count < MESSAGES; count++) call.write(Buffer.alloc(10_000, count));
          call.end();
        }
      },
      chat: (call: ServerDuplexStream<Buffer, Buffer>) => {
        call.on('data', (part: Buffer) => call.write(Buffer.from(part.toString().toUpperCase())));
        call.on('end', () => call.end());
      },
    });
    const port = await new Promise<number>((resolve, reject) => {
      server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, bound) =>
        error === null ? resolve(bound) : reject(error),
      );
    });
    const authority = await TestAuthority.create();
    const site = await authority.issue('localhost');
    edge = await Edge.start({
      listeners: { grpc: { protocol: 'https', tls: { certificates: ['site'] } } },
      pools: { app: { ports: [port], pool: { upstream: { protocol: 'h2c' } } } },
      certificates: [{ name: 'site', ...site }],
    });
    const Constructor = makeGenericClientConstructor(service, 'Echo');
    const secure: ChannelCredentials = credentials.createSsl(Buffer.from(authority.certPem));
    client = new Constructor(`localhost:${edge.port('grpc')}`, secure) as unknown as Echo;
  });
  afterAll(async () => {
    client?.close();
    server?.forceShutdown();
    await edge?.[Symbol.asyncDispose]();
  });

  function unary(text: string, options: { deadline?: number } = {}): Promise<string> {
    const metadata = new Metadata();
    metadata.set('x-who', 'client');
    return new Promise((resolve, reject) => {
      client.unary(Buffer.from(text), metadata, options, (error, value) =>
        error === null ? resolve(String(value)) : reject(error),
      );
    });
  }

  it('relays a unary response, and an error with its code and details', async () => {
    expect(await unary('hello')).toBe('hello, client');
    await expect(unary('refuse')).rejects.toMatchObject({ code: status.FAILED_PRECONDITION, details: 'not today' });
  });

  it('delivers all messages of a client stream', async () => {
    const bytes = await new Promise<string>((resolve, reject) => {
      const call = client.upload((error, value) => (error === null ? resolve(String(value)) : reject(error)));
      for (let count = 0; count < MESSAGES; count++) call.write(Buffer.alloc(20_000));
      call.end();
    });
    expect(Number(bytes)).toBe(MESSAGES * 20_000);
  });

  it('delivers the messages of a server stream in order, followed by the status', async () => {
    const call = client.download(Buffer.from('all'));
    const seen: number[] = [];
    const ended = new Promise<number>((resolve) => call.on('status', ({ code }) => resolve(code)));
    call.on('data', (part: Buffer) => seen.push(part[0] ?? -1));
    expect(await ended).toBe(status.OK);
    expect(seen).toEqual(Array.from({ length: MESSAGES }, (_, count) => count));
  });

  it('relays each reply of a bidirectional stream before the next message is sent', async () => {
    const call = client.chat();
    for (const word of ['one', 'two', 'three']) {
      const reply = new Promise<Buffer>((resolve) => call.once('data', resolve));
      call.write(Buffer.from(word));
      expect(String(await reply)).toBe(word.toUpperCase());
    }
    const ended = new Promise<number>((resolve) => call.on('status', ({ code }) => resolve(code)));
    call.resume();
    call.end();
    expect(await ended).toBe(status.OK);
  });

  it('ends a call at the client and at the backend when its deadline expires', async () => {
    // With fake timers the deadline expires only after the backend has received the call.
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    const received = once(stalled, 'call');
    const result = unary('never', { deadline: Date.now() + DEADLINE_MS }).catch((error: unknown) => error);
    const [call] = (await received) as [ServerUnaryCall<Buffer, Buffer>];
    expect(Number(call.getDeadline())).toBeLessThan(Infinity);
    expect(call.cancelled).toBe(false);
    vi.advanceTimersByTime(DEADLINE_MS);
    vi.useRealTimers();
    expect(await result).toMatchObject({ code: status.DEADLINE_EXCEEDED });
    await waitFor('the cancellation at the backend', () => call.cancelled);
  });

  it('a cancelled stream is cancelled at the backend', async () => {
    const before = cancelled;
    const call = client.download(Buffer.from('endless'));
    const code = new Promise<number>((resolve) => call.on('error', (error: ServiceError) => resolve(error.code)));
    await new Promise((resolve) => call.once('data', resolve));
    call.cancel();
    expect(await code).toBe(status.CANCELLED);
    await waitFor('the cancellation at the backend', () => cancelled > before);
  });

  it('sends GOAWAY during a drain and lets open calls finish', async () => {
    const call = client.chat();
    const next = () => new Promise<Buffer>((resolve) => call.once('data', resolve));
    const first = next();
    call.write(Buffer.from('before'));
    expect(String(await first)).toBe('BEFORE');
    const channelState = () => client.getChannel().getConnectivityState(false);
    expect(channelState()).toBe(connectivityState.READY);
    const drain = { body: { propagationMs: 0, deadlineMs: 60_000 } };
    expect((await edge.node.call('PUT', '/v1/members/n1/drain?force=true', drain)).status).toBeLessThan(300);
    await waitFor('the drain', async () => (await edge.node.call('GET', '/ready')).status === 503);
    // The channel leaves READY on GOAWAY or on a lost connection. The call below would not survive the latter.
    await waitFor('GOAWAY', () => channelState() !== connectivityState.READY);
    expect((await edge.node.call('GET', '/v1/members/n1/drain')).body).toMatchObject({ phase: 'draining' });
    const second = next();
    call.write(Buffer.from('after'));
    expect(String(await second)).toBe('AFTER');
    const ended = new Promise<number>((resolve) => call.on('status', ({ code }) => resolve(code)));
    call.resume();
    call.end();
    expect(await ended).toBe(status.OK);
    expect((await edge.node.call('DELETE', '/v1/members/n1/drain')).status).toBeLessThan(300);
    await edge.node.waitReady();
    await waitFor('a new connection', async () => (await unary('hello')) === 'hello, client');
  });
});
