/** What all TCP and UDP listeners of a proxy thread share. */
import type { DataplaneContext } from '../base/context.ts';
import type { Admission } from './admission.ts';
import type { Protocols } from './tcp/protocols.ts';
import type { SessionTickets } from './tls/tls-tickets.ts';
import type { UdpSocketUse } from './udp/udp-socket-use.ts';

export interface ListenerEnvironment {
  readonly context: DataplaneContext;
  readonly admission: Admission;
  readonly protocols: Protocols;
  readonly tickets: SessionTickets;
  readonly udpSockets: UdpSocketUse;
}
