/**
 * A proxy whose only backend is the reference parser, which shows how an independent parser reads what the proxy
 * forwards.
 */
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { backendSpec, InProcessProxy, listenerSpec, poolSpec, routingSnapshot } from '@flotilla/dataplane/testing';
import type { ListenerSpec } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { referenceServer } from './reference.ts';
import type { ParsedRequest } from './reference.ts';

/**
 * Errors that the backend sees when the proxy aborts a request that turns out to be invalid. They are not parse errors.
 */
const CUT_OFF = new Set(['ECONNRESET', 'HPE_INVALID_EOF_STATE', 'EPIPE']);

export class ReferenceFixture {
  readonly #backend;
  readonly #proxy: InProcessProxy;
  #seen: ParsedRequest[] = [];
  #broken: string[] = [];

  private constructor(backend: ReturnType<typeof referenceServer>, proxy: InProcessProxy) {
    this.#backend = backend;
    this.#proxy = proxy;
  }

  static async start(listener: Partial<ListenerSpec> = {}): Promise<ReferenceFixture> {
    const backend = referenceServer(
      (request) => fixture.#seen.push(request),
      (code) => fixture.#broken.push(code),
    );
    backend.listen(0, '127.0.0.1');
    await once(backend, 'listening');
    const backends = [backendSpec('b1', { port: (backend.address() as AddressInfo).port })];
    const snapshot = routingSnapshot({
      listeners: [listenerSpec('web', { dropUnderscoreHeaders: false, ...listener })],
      pools: [poolSpec('app', { backends })],
    });
    const fixture: ReferenceFixture = new ReferenceFixture(backend, await new InProcessProxy(snapshot).listen());
    return fixture;
  }

  /** The port of the proxy. */
  get port(): number {
    return this.#proxy.port;
  }

  /** Discards the results of the previous case. */
  reset(): void {
    this.#seen = [];
    this.#broken = [];
  }

  /** Returns the complete requests and the parse error codes that the backend has recorded since the last reset. */
  async forwarded(): Promise<{ readonly seen: readonly ParsedRequest[]; readonly errors: readonly string[] }> {
    const { runtime } = this.#proxy.backend('app', 'b1');
    await waitFor('nothing in flight', () => runtime.inFlight() === 0, { everyMs: 1 });
    return { seen: this.#seen, errors: this.#broken.filter((code) => !CUT_OFF.has(code)) };
  }

  async close(): Promise<void> {
    await this.#proxy.close();
    this.#backend.closeAllConnections();
    this.#backend.close();
  }
}
