/** Checks what a client gets for each host of an app. It connects as a client does, but sends no request to a backend. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { connect as connectTls, TLSSocket } from 'node:tls';
import { errorText, formatHostPort, isWildcard, type StoredListener } from '@flotilla/shared';
import { isAddress } from '@flotilla/shared/apps';
import { resolveListenerAddress, virtualIp } from '@flotilla/shared/schema';
import type { ControlSettings } from '../../ports.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { steeringOf, virtualAddressesOf } from '../configuration/state/index.ts';
import { mainOrigin } from './client-ports.ts';
import { HostViews, ipsOf, listenerAt, listenersOn, OTHER_ADDRESSES, serverOf } from './host-views.ts';
import { readRoutes } from './site.ts';
import { currentVersion, namesIn } from './state/rows.ts';
import { appOf, existingApp } from './versions.ts';

const VISIT_TIMEOUT_MS = 3_000;
const NOT_ADMITTED = 'this node cannot check it, because its listener admits only some clients';

export type Visitor = Pick<ControlSettings, 'nodeId' | 'bindAddress' | 'portOffset'>;

export function visitHosts(state: ReadonlyState, name: string, node: Visitor) {
  const row = existingApp(state, name);
  const { address } = appOf(currentVersion(row));
  const hosts = namesIn(row.owns, 'host');
  const routes = readRoutes(state, new Set(hosts));
  const obstacleOf = async (host: string): Promise<string | null> => {
    const listener = state.listeners.get(mainOrigin(routes.get(host) ?? [])?.listener.name ?? '');
    if (listener === undefined) return 'it has no routes';
    const [wanted, onPort] = [clientAddresses(state, listener, address), listenersOn(state, listener.port)];
    const ip = wanted.find((each) => listenerAt(onPort, each) === listener);
    if (ip === undefined)
      return `listener ${listenerAt(onPort, wanted[0] ?? '')?.name} gets the connections to ${wanted.join(', ')}`;
    const view = new HostViews(listener.routes, [host]).of(host);
    const taker = view.find(({ passthrough }) => passthrough) ?? view.at(-1);
    if (taker !== undefined && (taker.passthrough || serverOf(taker) !== host))
      return `routes[${listener.routes.indexOf(taker)}] of listener ${listener.name} gets its requests`;
    return visit(host, listener, ip === OTHER_ADDRESSES ? ownAddress(node) : ip, node);
  };
  return Promise.all(
    hosts.map(async (host) => {
      const obstacle = await obstacleOf(host);
      return { host, obstacle, isChecked: obstacle !== NOT_ADMITTED };
    }),
  );
}

/** Clients use the app's address, or else those of its listener, the virtual addresses, or the nodes' own. */
function clientAddresses(state: ReadonlyState, listener: StoredListener, address?: string | null): string[] {
  const own = address ? resolveListenerAddress(address, virtualAddressesOf(state)) : null;
  if (own !== null) return [own];
  const shared = listener.addresses?.length ? [] : steeringOf(state).addresses.flatMap((item) => virtualIp(item) ?? []);
  return shared.length > 0 ? shared : ipsOf(state, listener);
}

const ownAddress = ({ bindAddress }: Visitor): string => (isWildcard(bindAddress) ? '127.0.0.1' : bindAddress);

async function visit(host: string, listener: StoredListener, ip: string, node: Visitor): Promise<string | null> {
  const target = { host: ip, port: listener.port + node.portOffset };
  const name = host.replace(/^\*/, 'any');
  // Only the clients know which CAs they trust, so the chain is not verified.
  const socket: Socket =
    listener.tls === null
      ? connect(target)
      : connectTls({ ...target, rejectUnauthorized: false, ...(!isAddress(host) && { servername: name }) });
  try {
    const signal = AbortSignal.timeout(VISIT_TIMEOUT_MS);
    await once(socket, socket instanceof TLSSocket ? 'secureConnect' : 'connect', { signal });
    return socket instanceof TLSSocket ? certificateObstacle(socket, name) : null;
  } catch (error) {
    const isRestricted = listener.proxyProtocol.accept || Boolean(listener.allow?.length ?? listener.deny?.length);
    if (isRestricted) return NOT_ADMITTED;
    const reason = (error as Error).name === 'AbortError' ? 'no response' : errorText(error);
    return `${node.nodeId} cannot connect to ${formatHostPort(target)}: ${reason}`;
  } finally {
    socket.on('error', () => undefined).destroy();
  }
}

function certificateObstacle(socket: TLSSocket, name: string): string | null {
  const certificate = socket.getPeerX509Certificate();
  const match = isAddress(name)
    ? certificate?.checkIP(name.replaceAll(/[[\]]/g, ''))
    : certificate?.checkHost(name, { subject: 'never' });
  if (certificate === undefined || match === undefined)
    return 'its certificate does not have that name, so clients refuse it';
  if (certificate.validToDate.getTime() < Date.now()) return 'its certificate has expired';
  return certificate.validFromDate.getTime() > Date.now() ? 'its certificate is not valid yet' : null;
}
