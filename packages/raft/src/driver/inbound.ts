/** Converts transport callbacks into events for the core. */
import type { Event } from '../core/events.ts';
import type { Links } from './links.ts';
import type { Clock, TransportHandlers } from './ports.ts';
import type { Snapshots } from './snapshots.ts';
import type { Ticker } from './ticker.ts';

export interface InboundOptions {
  readonly clock: Clock;
  readonly links: Links;
  readonly snapshots: Snapshots;
  readonly ticker: Ticker;
  enqueue(event: Event): void;
}

export function inbound(options: InboundOptions): TransportHandlers {
  const { clock, links, snapshots } = options;
  return {
    onMessage: (from, message) => {
      const nowMs = clock.nowMs();
      links.recordMessage(from, message, nowMs);
      options.enqueue({ type: 'receive', nowMs, wallMs: clock.wallMs(), from, message });
    },
    onLinkUp: (peer) => {
      links.up(peer);
      options.enqueue({ type: 'link-up', nowMs: clock.nowMs(), peer });
    },
    onLinkDown: (peer, reset) => {
      links.down(peer);
      options.enqueue({ type: 'link-down', nowMs: clock.nowMs(), peer, reset });
    },
    blocked: options.ticker.blocked,
    onHeartbeatLane: (peer, isUp) => options.enqueue({ type: 'heartbeat-lane', nowMs: clock.nowMs(), peer, isUp }),
    onSnapshot: (stream) => snapshots.receive(stream),
  };
}
