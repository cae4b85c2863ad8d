/** The connection handler for each listener protocol. */
import { acceptHttp } from '../downstream/detect.ts';
import type { Protocols } from '../listeners/tcp/protocols.ts';
import { StreamProxy } from '../listeners/tcp/stream-proxy.ts';

export const protocols: Protocols = {
  http: acceptHttp,
  https: acceptHttp,
  tcp: (accepted) => new StreamProxy(accepted),
  tls: (accepted) => new StreamProxy(accepted),
};
