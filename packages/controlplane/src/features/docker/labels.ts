/** Parses the `flotilla.*` labels of a container. */
import { isHostName, type PoolInput, PORT_MAX } from '@flotilla/shared';
import { ID_PATTERN, TEXT_MAX_CHARS, WEIGHT_MAX } from '@flotilla/shared/schema';
import { resourceName } from '../providers/index.ts';

const PREFIX = 'flotilla.';
export const ENABLE_LABEL = `${PREFIX}enable`;
export const PROJECT_LABEL = 'com.docker.compose.project';
/** Compose sets this label on each of its containers, but on no image. */
const ONEOFF_LABEL = 'com.docker.compose.oneoff';
const KNOWN_LABELS = ['enable', 'pool', 'port', 'network', 'weight', 'health', 'host', 'path', 'listener'];
const DEFAULT_LISTENER = 'web';
const ROUTES_MAX_COUNT = 100;
const QUOTE_MAX_CHARS = 80;
const HEALTH_INTERVAL_MS = 2_000;
const NAME = new RegExp(ID_PATTERN);
const NAME_RULE = '1 to 63 lower-case letters, digits and dashes';

/** A mistake that concerns one container. The message is for its operator. */
export class ContainerError extends Error {}

export interface ContainerPort {
  readonly number: number;
  readonly protocol: string;
}

export interface LabelledRoute {
  readonly listener: string;
  readonly host: string | null;
  readonly path: string | null;
}

export interface Labels {
  readonly pool: string;
  readonly port: ContainerPort | null;
  /** The names that the selected network can have, or none. Compose prefixes them with the name of the project. */
  readonly networks: readonly string[];
  readonly weight: number;
  readonly health: NonNullable<PoolInput['health']>;
  readonly routes: readonly LabelledRoute[];
}

type RawLabels = Readonly<Record<string, string>>;

export function optsIn(labels: RawLabels): boolean {
  // `docker compose run` copies the labels of the service to a container that runs another command.
  return (labels[ENABLE_LABEL]?.toLowerCase() ?? 'false') !== 'false' && labels[ONEOFF_LABEL] !== 'True';
}

/** Throws a `ContainerError` if a label is invalid. */
export function parseLabels(labels: RawLabels, containerName: string): Labels {
  const enable = labels[ENABLE_LABEL]?.toLowerCase() ?? '';
  if (enable !== 'true') throw invalid('enable', enable, 'true or false');

  // Ignoring a misspelled `host` would make the route match every host.
  const unknown = Object.keys(labels).find(isUnknown);
  if (unknown !== undefined) {
    const known = KNOWN_LABELS.map((name) => PREFIX + name).join(', ');
    throw new ContainerError(`the label ${quote(unknown)} is unknown. Use one of ${known}`);
  }

  const project = labels[PROJECT_LABEL];
  const service = labels['com.docker.compose.service'];
  // A container of `docker run` inherits the project and the service from an image that Compose has built.
  const isReplica = project !== undefined && service !== undefined && labels[ONEOFF_LABEL] !== undefined;
  const identity = isReplica ? [project, service] : [containerName];
  const pool = labels[`${PREFIX}pool`] ?? resourceName(...identity);
  if (!NAME.test(pool)) throw invalid('pool', pool, NAME_RULE);

  const network = labels[`${PREFIX}network`];
  const port = parsePort(labels[`${PREFIX}port`]);
  return {
    pool,
    port,
    networks: network === undefined ? [] : [network, ...(project === undefined ? [] : [`${project}_${network}`])],
    weight: parseWeight(labels[`${PREFIX}weight`] ?? '100'),
    health: parseHealth(labels[`${PREFIX}health`] ?? (port?.protocol === 'udp' ? 'none' : 'tcp')),
    routes: parseRoutes(labels),
  };
}

function parsePort(text: string | undefined): ContainerPort | null {
  if (text === undefined) return null;
  const [, digits, protocol = 'tcp'] = /^([1-9]\d*)(?:\/(tcp|udp))?$/.exec(text) ?? [];
  if (digits === undefined || Number(digits) > PORT_MAX)
    throw invalid('port', text, 'the port inside the container, such as 8080 or 53/udp');
  return { number: Number(digits), protocol };
}

function parseWeight(text: string): number {
  if (!/^\d+$/.test(text) || Number(text) > WEIGHT_MAX)
    throw invalid('weight', text, `an integer from 0 to ${WEIGHT_MAX}`);
  return Number(text);
}

function parseHealth(text: string): Labels['health'] {
  if (text === 'tcp' || text === 'none') return { protocol: text, intervalMs: HEALTH_INTERVAL_MS };
  if (!isPath(text)) throw invalid('health', text, 'a path such as /ready, tcp or none');
  return { protocol: 'http', path: text, intervalMs: HEALTH_INTERVAL_MS };
}

function parseRoutes(labels: RawLabels): LabelledRoute[] {
  const list = (name: string, isValid: (item: string) => boolean, expected: string): string[] | undefined => {
    const items = itemsOf(labels, name);
    const wrong = items?.find((item) => !isValid(item));
    if (wrong !== undefined) throw invalid(name, wrong, expected);
    return items;
  };
  const given = {
    listeners: list('listener', (name) => NAME.test(name), NAME_RULE),
    hosts: list('host', isHost, 'a host name without a scheme or port'),
    paths: list('path', isPathPrefix, 'a path that begins with /'),
  };
  if (Object.values(given).every((items) => items === undefined)) return [];

  const { listeners = [DEFAULT_LISTENER], hosts = [null], paths = [null] } = given;
  if (listeners.length * hosts.length * paths.length > ROUTES_MAX_COUNT)
    throw new ContainerError(`the labels define more than ${ROUTES_MAX_COUNT} routes. Use a wildcard host`);
  return combine(listeners, hosts, paths);
}

/**
 * Returns the routes that a container with invalid labels was meant to have, as far as they can be known. A mistake
 * never widens a route to all hosts, because that would take other sites down.
 */
export function intendedRoutes(labels: RawLabels): LabelledRoute[] {
  const valid = (name: string, isValid: (item: string) => boolean): string[] | undefined => {
    const items = itemsOf(labels, name)?.filter(isValid).slice(0, ROUTES_MAX_COUNT);
    return items?.length === 0 ? undefined : items;
  };
  const [hosts, paths] = [valid('host', isHost), valid('path', isPathPrefix)];
  const mayHaveHost = `${PREFIX}host` in labels || Object.keys(labels).some(isUnknown);
  if (hosts === undefined && (mayHaveHost || paths === undefined)) return [];
  const listeners = valid('listener', (name) => NAME.test(name)) ?? [DEFAULT_LISTENER];
  const routes = listeners.values().flatMap((listener) => combine([listener], hosts ?? [null], paths ?? [null]));
  return routes.take(ROUTES_MAX_COUNT).toArray();
}

function combine(listeners: string[], hosts: (string | null)[], paths: (string | null)[]): LabelledRoute[] {
  return listeners.flatMap((listener) =>
    hosts.flatMap((host) =>
      paths.map((path) => ({ listener, host: host?.toLowerCase() ?? null, path: path === '/' ? null : path })),
    ),
  );
}

function itemsOf(labels: RawLabels, name: string): string[] | undefined {
  return labels[PREFIX + name]?.split(',').map((item) => item.trim());
}

const isUnknown = (key: string): boolean => key.startsWith(PREFIX) && !KNOWN_LABELS.includes(key.slice(PREFIX.length));
const isHost = (text: string): boolean => isHostName(text.replace(/^\*\./, ''));
const isPathPrefix = (text: string): boolean => isPath(text) && !text.includes('?');

function isPath(text: string): boolean {
  return /^\/[!-"$-~]*$/.test(text) && text.length <= TEXT_MAX_CHARS;
}

function invalid(label: string, value: string, expected: string): ContainerError {
  return new ContainerError(`the label ${PREFIX}${label} has the invalid value ${quote(value)}. Use ${expected}`);
}

/** Shortens and escapes text from a container for a message. */
export function quote(text: string): string {
  return JSON.stringify(text.slice(0, QUOTE_MAX_CHARS));
}
