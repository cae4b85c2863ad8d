/** Turns what a user types as a URL into a query for `GET /v1/explain`, which includes choosing the listener. */
import type { TopologyListener } from '@flotilla/shared/api';
import { abbreviated } from '../../ui/format.ts';

/** The protocols of the listeners that a client of each scheme can talk to, and the default ports. */
const SCHEMES: Readonly<Record<string, { protocols: readonly string[]; ports: readonly number[] }>> = {
  '': { protocols: ['http', 'https', 'tls', 'tcp'], ports: [80, 443] },
  http: { protocols: ['http', 'tcp'], ports: [80] },
  ws: { protocols: ['http', 'tcp'], ports: [80] },
  https: { protocols: ['https', 'tls', 'tcp'], ports: [443] },
  wss: { protocols: ['https', 'tls', 'tcp'], ports: [443] },
  tls: { protocols: ['tls', 'https', 'tcp'], ports: [443] },
  tcp: { protocols: ['tcp', 'tls'], ports: [] },
  udp: { protocols: ['udp'], ports: [] },
};
/** Nodes that share a machine, like those of the demo, add a small `portOffset` to each configured port. */
const NEAR_OFFSET_MAX = 99;

export type Listener = Pick<TopologyListener, 'name' | 'protocol' | 'ports' | 'addresses'>;

export interface ExplainQuery {
  readonly listener: string;
  readonly path: string;
  readonly host: string | undefined;
  readonly method?: string;
  readonly clientIp?: string | undefined;
  readonly header?: readonly string[];
}

export interface Resolution {
  /** Null if the URL is invalid or does not determine a listener. */
  readonly query: ExplainQuery | null;
  /** Why there is no query, or why its listener is only an assumption. Otherwise empty. */
  readonly message: string;
  /** The listeners among which the user can choose. */
  readonly choices: readonly Listener[];
}

interface Target {
  readonly scheme: string;
  /** In ASCII, with brackets around an IPv6 address. Empty if the text is only a path. */
  readonly hostname: string;
  readonly port: number | null;
  readonly path: string;
}

/** The path is not normalized, because that could change the route. */
function parseTarget(text: string): Target | null {
  const [, scheme = '', written = '', rest = ''] = /^(?:([a-z][a-z\d+.-]*):\/\/)?([^/?#]*)([^#]*)/is.exec(text) ?? [];
  const path = (rest.startsWith('/') ? rest : `/${rest}`).toWellFormed().replace(/[^\x21-\x7e]+/g, encodeURIComponent);
  if (text.startsWith('/')) return { scheme: '', hostname: '', port: null, path };
  const authority = /^[\da-f]*:[\da-f]*:[\da-f:.]*$/i.test(written) ? `[${written}]` : written;
  const url = /[\s\\]/.test(authority) ? null : URL.parse(`http://${authority}`);
  if (url === null) return null;
  // The parser drops port 80, because it has been given the scheme `http`.
  const port = /:(\d+)$/.exec(authority)?.[1];
  return { scheme: scheme.toLowerCase(), hostname: url.hostname, port: port === undefined ? null : Number(port), path };
}

/** Returns how far a port is above the listener's ports: 0 if it is one of them, and less if it is below them. */
function offsetFrom({ ports }: Listener, port: number): number {
  const [first = 0, last = first] = ports.split('-').map(Number);
  return port < first ? port - first : Math.max(0, port - last);
}

const names = (listeners: readonly Listener[]): string => abbreviated(listeners.map(({ name }) => name));

/** Keeps the listeners that get the connections to an IP address. A name could resolve to any address. */
function byAddress(listeners: readonly Listener[], hostname: string): readonly Listener[] {
  if (!/^(?:\[|[\d.]+$)/.test(hostname)) return listeners;
  const hostOf = (ip: string) => URL.parse(`http://${ip.includes(':') ? `[${ip}]` : ip}`)?.hostname;
  const bound = listeners.filter(({ addresses }) => addresses.some((ip) => hostOf(ip) === hostname));
  return bound.length > 0 ? bound : listeners.filter(({ addresses }) => addresses.length === 0);
}

interface Match {
  readonly listener?: Listener | undefined;
  readonly message: string;
  readonly choices: readonly Listener[];
}

function amongOnPort(onPort: readonly Listener[], hostname: string, port: number): Match {
  const choices = byAddress(onPort, hostname);
  if (choices.length === 1) return { listener: choices[0], message: '', choices };
  if (choices.length === 0) return { message: `No listener is bound to ${hostname} on port ${port}.`, choices: onPort };
  const message = `Port ${port} has the listeners ${names(choices)}. Choose the one on the address of ${hostname}.`;
  return { message, choices };
}

function matchListener({ scheme, hostname, port }: Target, listeners: readonly Listener[]): Match {
  const { protocols = [], ports: defaults = [] } = SCHEMES[scheme] ?? {};
  const ports = port === null ? defaults : [port];
  const usable = listeners.filter(({ protocol }) => protocols.includes(protocol));
  const isOn = (listener: Listener, wanted: number): boolean => offsetFrom(listener, wanted) === 0;
  for (const wanted of hostname === '' ? [] : ports) {
    const onPort = usable.filter((listener) => isOn(listener, wanted));
    if (onPort.length > 0) return amongOnPort(onPort, hostname, wanted);
  }
  const other = listeners.find((item) => item.protocol !== 'udp' && port !== null && isOn(item, port));
  if (other !== undefined && scheme !== 'udp')
    return { message: `Listener ${other.name} on port ${port} expects ${other.protocol}, not ${scheme}.`, choices: [] };
  if (usable.length === 0) return { message: `No listener accepts ${scheme || 'http or https'}.`, choices: [] };

  // The API does not reveal port offsets, and ports can also be mapped in front of the nodes.
  const alike = usable.filter(({ protocol }) => protocol === protocols[0]);
  const offset = (listener: Listener): number => offsetFrom(listener, port ?? 0);
  const near = usable.filter((item) => offset(item) > 0 && offset(item) <= NEAR_OFFSET_MAX);
  const [nearest] = byAddress(near, hostname).toSorted((a, b) => offset(a) - offset(b));
  const listener = nearest ?? (alike.length === 1 ? alike[0] : undefined);
  if (hostname === '' || ports.length === 0)
    return { listener, message: listener ? '' : 'The URL has no port. Choose a listener.', choices: usable };
  const missing = `No listener is configured for port ${ports.join(' or ')}.`;
  if (listener === undefined)
    return { message: `${missing} If ports are shifted or mapped, choose the listener.`, choices: usable };
  const assumption = `This assumes that a port offset or mapping leads to ${listener.name} on port ${listener.ports}.`;
  return { listener, message: `${missing} ${assumption}`, choices: usable };
}

/** `chosen` is the name of the listener that the user has chosen, or ''. */
export function resolveUrl(text: string, listeners: readonly Listener[], chosen: string): Resolution {
  const target = parseTarget(text.trim());
  if (target === null || !Object.hasOwn(SCHEMES, target.scheme)) {
    const message = 'Enter a URL or a path, such as https://example.com/cart, tcp://example.com:5432 or /cart.';
    return { query: null, message, choices: [] };
  }
  const { scheme, hostname, port, path } = target;
  const isDefaultPort = port === null || SCHEMES[scheme]?.ports[0] === port;
  const host = hostname === '' ? undefined : isDefaultPort ? hostname : `${hostname}:${port}`;
  const { listener, message, choices } = matchListener(target, listeners);
  if (chosen === '') return { query: listener ? { listener: listener.name, host, path } : null, message, choices };
  const own = listeners.find(({ name }) => name === chosen);
  if (own === undefined) return { query: null, message: `There is no listener ${chosen}.`, choices };
  return { query: { listener: chosen, host, path }, message: '', choices: [...new Set([...choices, own])] };
}
