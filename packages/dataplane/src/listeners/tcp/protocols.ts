/** Maps each listener protocol to its connection handler. */
import type { ListenerProtocol } from '@flotilla/shared';
import type { ProtocolHandler } from '../../base/connection.ts';

/** UDP has no connections and is handled in `../udp/udp-listener.ts`. */
export type Protocols = Readonly<Record<Exclude<ListenerProtocol, 'udp'>, ProtocolHandler>>;
