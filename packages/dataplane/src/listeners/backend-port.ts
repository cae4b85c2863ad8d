/** Derives the port to connect to on a backend from the listener port that the client used. */
import { type ListenerSpec, PORT_MAX } from '@flotilla/shared';
import type { PortMapping } from '../base/connection.ts';

export const FIXED_PORT: PortMapping = (own) => own;

/**
 * `port` is the configured port of the listening socket. The destination in a PROXY header is not used, because it would
 * let the sender reach ports outside the range.
 */
export function portMapping({ backendPort = 'fixed', port: first }: ListenerSpec, port: number): PortMapping {
  switch (backendPort) {
    case 'fixed':
      return FIXED_PORT;
    case 'same':
      return () => port;
    case 'offset':
      return (own) => (own + port - first > PORT_MAX ? null : own + port - first);
  }
}
