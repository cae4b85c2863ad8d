/**
 * Generates valid exchanges, and the order in which client and backend send, pause, finish or leave. A step that
 * destroys data in transit first waits until that data has arrived, so that no expected event depends on a race.
 */
import type { SeededRandom } from '../../harness/random.ts';
import { type Fields, type Framing, type Version, VERSIONS } from './peer.ts';

export type Side = 'client' | 'backend';
/** `part` is the first half of a body, and `end` is the rest. `next` is a second request on the same connection. */
export type Action = 'head' | 'part' | 'end' | '100' | '103' | 'close' | 'reset' | 'pause' | 'next';
/** `damage` means that a message has changed, or that a truncated one looks complete. */
export type Arrival = 'head' | 'part' | 'end' | 'trailers' | '100' | '103' | 'close' | 'damage';
export type Event = `${Side | 'next'} gets ${Arrival}`;
/** A side acts, the script waits for an event, or it sleeps for some milliseconds. */
export type Step = `${Side} ${Action}` | Event | number;

export interface Message {
  readonly fields: Fields;
  readonly framing: Framing;
  readonly bytes: number;
  readonly hasTrailers: boolean;
}

export interface Scenario {
  readonly kind: Kind;
  readonly client: Version;
  readonly backend: Version;
  readonly request: Message;
  readonly response: Message;
  readonly steps: readonly Step[];
}

/** Most sizes are near those of frames, buffers and windows. */
const SIZES_BYTES = [2, 2, 100, 100, 2_000, 2_000, 16_384, 16_385, 32_768, 65_535, 65_537, 140_000, 140_000];
export const LARGE_BYTES = 1_200_000;

const UPLOAD: Step[] = ['client part', 'client end'];
const REQUEST: Step[] = ['client head', ...UPLOAD];
const RESPONSE: Step[] = ['backend head', 'backend part', 'backend end'];
const RESPOND: Step[] = ['backend gets end', ...RESPONSE, 'client gets end'];
const RESPOND_EARLY: Step[] = ['backend gets head', ...RESPONSE, 'client gets end'];
const RESPOND_PARTLY: Step[] = ['backend gets end', 'backend head', 'backend part', 'client gets part'];
const HEADS: Step[] = ['client head', 'backend gets head', 'backend head', 'client gets head'];

/** Merges the lists at random, and keeps the order within each. */
function interleave(random: SeededRandom, ...lists: Step[][]): Step[] {
  const queues = lists.map((list) => [...list]);
  return lists.flat().map(() => random.pick(queues.filter(({ length }) => length > 0)).shift()!);
}

const duplex = (random: SeededRandom): Step[] => [
  ...HEADS,
  ...interleave(
    random,
    ['client part', 'backend gets part', 'client end', 'backend gets end'],
    ['backend part', 'client gets part', 'backend end', 'client gets end'],
  ),
];

interface Script {
  readonly steps: (random: SeededRandom) => Step[];
  /** The messages that must have content. */
  readonly bodies?: 'request' | 'response' | 'both';
  readonly status?: string;
  readonly suits?: (client: Version, backend: Version) => boolean;
}

const withoutHttp10 = (...versions: Version[]) => !versions.includes('1.0');

const SCRIPTS = {
  'in turn': { steps: () => [...REQUEST, ...RESPOND] },
  'keep-alive': { steps: () => [...REQUEST, ...RESPOND, 'client next', 'next gets end'] },
  pipelining: { steps: (random) => [...REQUEST, ...interleave(random, RESPOND, ['client next']), 'next gets end'] },
  'half-close': {
    suits: (client) => client !== '2',
    steps: (random) => [...REQUEST, ...interleave(random, RESPOND, ['client close'])],
  },
  'early hints': {
    // Flotilla withholds them from HTTP/1.1 clients, as nginx does by default.
    suits: (client, backend) => client === '2' && withoutHttp10(client, backend),
    steps: () => [...REQUEST, 'backend gets head', 'backend 103', 'client gets 103', ...RESPOND],
  },
  '100-continue': {
    bodies: 'request',
    suits: withoutHttp10,
    steps: (random) => [
      'client head',
      ...interleave(random, ['backend gets head', 'backend 100', 'client gets 100'], ['client part']),
      'client end',
      ...RESPOND,
    ],
  },
  '100-continue ignored': {
    bodies: 'request',
    suits: (client) => client !== '1.0',
    steps: () => ['client head', 'backend gets head', ...UPLOAD, ...RESPOND],
  },
  '100-continue refused': {
    bodies: 'request',
    status: '403',
    suits: (client) => client !== '1.0',
    steps: () => ['client head', ...RESPOND_EARLY],
  },
  'early refusal': {
    bodies: 'request',
    status: '413',
    steps: () => ['client head', 'client part', 'backend gets head', ...RESPONSE, 'backend close', 'client gets end'],
  },
  'early response': {
    bodies: 'request',
    status: '202',
    steps: (random) => [
      'client head',
      ...interleave(random, RESPOND_EARLY, ['client part']),
      'client end',
      'backend gets end',
    ],
  },
  'early response, then FIN': {
    bodies: 'request',
    status: '202',
    steps: () => ['client head', ...RESPOND_EARLY, ...UPLOAD, 'client close', 'backend gets end'],
  },
  'early response, then keep-alive': {
    bodies: 'request',
    status: '202',
    steps: () => ['client head', ...RESPOND_EARLY, ...UPLOAD, 'client next', 'backend gets end', 'next gets end'],
  },
  duplex: { bodies: 'both', steps: duplex },
  upgrade: { bodies: 'both', suits: withoutHttp10, steps: duplex },
  'client leaves upload': {
    bodies: 'request',
    steps: (random) => [
      'client head',
      'client part',
      'backend gets part',
      random.pick<Step>(['client reset', 'client close']),
      'backend gets close',
    ],
  },
  'client leaves download': {
    bodies: 'response',
    steps: () => [...REQUEST, ...RESPOND_PARTLY, 'client reset', 'backend gets close'],
  },
  'backend leaves': {
    bodies: 'response',
    steps: (random) => [
      ...REQUEST,
      ...RESPOND_PARTLY,
      random.pick<Step>(['backend reset', 'backend close']),
      'client gets close',
    ],
  },
} satisfies Record<string, Script>;

type Kind = keyof typeof SCRIPTS;
export const KINDS = Object.keys(SCRIPTS) as Kind[];

function generate(random: SeededRandom, kind: Kind, client: Version, backend: Version): Scenario {
  const { bodies, status, steps: stepsOf }: Script = SCRIPTS[kind];
  const script = stepsOf(random);
  const needs = (body: Script['bodies']) => bodies === body || bodies === 'both';
  const message = (body: 'request' | 'response', fields: Fields, framings: Framing[]): Message => {
    const framing = kind === 'upgrade' ? 'close' : random.pick(framings);
    const isEmpty = framing === 'none' || (!needs(body) && random.chance(0.2));
    const bytes = isEmpty ? 0 : random.chance(0.05) ? LARGE_BYTES : random.pick(SIZES_BYTES);
    if (framing === 'length') fields['content-length'] = String(bytes);
    const isHttp2 = (body === 'request' ? client : backend) === '2';
    const allowsTrailers = framing === 'stream' || (framing === 'length' && isHttp2);
    return { fields, framing, bytes, hasTrailers: allowsTrailers && random.chance(0.4) };
  };

  const methods = needs('request') ? [] : needs('response') ? ['GET'] : ['GET', 'HEAD'];
  const method = random.pick(['POST', 'PUT', ...methods]);
  const request = message(
    'request',
    kind === 'upgrade'
      ? { ':method': 'CONNECT', ':protocol': 'websocket', 'sec-websocket-version': '13' }
      : { ':method': method },
    methods.includes(method) ? ['none'] : client === '1.0' ? ['length'] : ['length', 'stream'],
  );
  if (kind.startsWith('100-continue')) request.fields['expect'] = '100-continue';
  const isReused = script.includes('client next');
  if (client !== '2') request.fields['connection'] = isReused || random.chance(0.7) ? 'keep-alive' : 'close';

  // A body that ends with the connection can neither show a truncation nor be followed by other traffic.
  const mayEndWithFin = !['backend leaves', 'duplex'].includes(kind) && status !== '202' && !isReused;
  const framings: Framing[] = ['length'];
  if (backend !== '1.0' && (client !== '1.0' || mayEndWithFin)) framings.push('stream');
  if (backend !== '2' && mayEndWithFin) framings.push('close');
  const code = status ?? (needs('response') ? '200' : random.pick(['200', '200', '200', '204', '404', '500']));
  const response = message('response', { ':status': code }, method === 'HEAD' || code === '204' ? ['none'] : framings);
  // Scenarios share backend connections, so a backend announces that it will close after a complete response.
  const closes = backend === '1.0' || response.framing === 'close' || kind === 'early refusal' || random.chance(0.2);
  if (backend !== '2' && closes) {
    response.fields['connection'] = 'close';
    script.push('backend close');
  }

  const delays = (): Step[] =>
    random.chance(0.7) ? [] : [random.pick<Step>([1, 1, 5, 20, 'client pause', 'backend pause'])];
  return { kind, client, backend, request, response, steps: script.flatMap((step) => [step, ...delays()]) };
}

/** Returns one scenario of each kind for each pair of versions that allows it. */
export function generateRound(random: SeededRandom): Scenario[] {
  const pairs = VERSIONS.flatMap((client) => VERSIONS.map((backend) => [client, backend] as const));
  return pairs.flatMap((pair) =>
    KINDS.filter((kind) => (SCRIPTS[kind] as Script).suits?.(...pair) ?? true).map((kind) =>
      generate(random, kind, ...pair),
    ),
  );
}

export const isEvent = (step: Step): step is Event => String(step).includes(' gets ');

/** The events that are compared. Others, such as the arrival of a refused body, depend on timing. */
export function comparedEvents({ steps }: Scenario): Event[] {
  return steps
    .filter(isEvent)
    .flatMap((event) => (event.endsWith(' end') ? [event, event.replace(/end$/, 'trailers') as Event] : [event]));
}
