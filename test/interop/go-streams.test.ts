/**
 * Tests the isolation of HTTP/2 streams toward Go's server. Unlike Node.js, it replenishes the connection window only
 * as handlers read, so one unread request body can block all others.
 */
import { describe, expect, it, onTestFinished } from 'vitest';
import {
  backendSpec,
  checkStreamIsolation,
  checkSuccessiveStalls,
  InProcessProxy,
  listenerSpec,
  poolSpec,
  routingSnapshot,
  TestAuthority,
} from '@flotilla/dataplane/testing';
import { freePorts, rounds, TEST_SEED } from '@flotilla/shared/testing';
import { ExternalServer, has, run, Scratch } from './tools.ts';

const GO = `package main

import ("io"; "log"; "net/http"; "os"; "time")

func serve(w http.ResponseWriter, r *http.Request) {
  switch r.URL.Path {
  case "/ignore":
    <-r.Context().Done()
  case "/endless":
    part := make([]byte, 65536)
    for { if _, err := w.Write(part); err != nil { return } }
  case "/late":
    time.Sleep(30 * time.Millisecond)
    fallthrough
  case "/echo":
    body, _ := io.ReadAll(r.Body)
    w.Write(body)
  }
}

func main() { log.Fatal(http.ListenAndServeTLS(os.Args[1], os.Args[2], os.Args[3], http.HandlerFunc(serve))) }
`;

describe.skipIf(!has('go'))('Go over HTTP/2', () => {
  it('finishes requests to a Go server beside streams that stall, cancel, read late or send a lot', async () => {
    const scratch = new Scratch();
    onTestFinished(() => scratch.remove());
    const program = `${scratch.directory}/program`;
    const env = { GOPROXY: 'off', GOTOOLCHAIN: 'local' };
    const built = await run('go', ['build', '-o', program, scratch.file('main.go', GO)], '', env);
    expect(built.code, built.stderr).toBe(0);
    const { certPem, keyPem } = await (await TestAuthority.create()).issue('localhost');
    const files = [scratch.file('cert.pem', certPem), scratch.file('key.pem', keyPem)];
    const [port = 0] = await freePorts(1);
    const server = await ExternalServer.start(program, [`127.0.0.1:${port}`, ...files], [port]);
    onTestFinished(() => server.end());

    const plain = poolSpec('app', { backends: [backendSpec('b1', { port, slot: 0 })] });
    const tls = { verify: false, ca: null, serverName: 'localhost', clientCertificate: null };
    const pool = { ...plain, upstream: { ...plain.upstream, protocol: 'h2' as const, tls } };
    const proxy = await new InProcessProxy(
      routingSnapshot({ listeners: [listenerSpec('web')], pools: [pool] }),
    ).listen();
    onTestFinished(() => proxy.close());
    await checkSuccessiveStalls(proxy.port);
    for (let round = 0; round < rounds(1, 20); round++) await checkStreamIsolation(proxy.port, TEST_SEED + round);
  });
});
