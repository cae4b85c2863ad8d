/** The intended differences: what HAProxy or nginx delivers, and Flotilla does not. */
import type { Event, Scenario } from './scenarios.ts';

interface Difference {
  readonly reason: string;
  readonly applies: (scenario: Scenario) => boolean;
  readonly lacks: Event | 'everything';
}

const DIFFERENCES: readonly Difference[] = [
  {
    reason: 'A real HTTP/1.0 backend would ignore a chunked body, so the client gets 411 unless the route buffers.',
    applies: ({ backend, request }) => backend === '1.0' && request.framing === 'stream',
    lacks: 'everything',
  },
  {
    reason: 'Trailers need chunks, which HTTP/1.0 does not have. HAProxy sends chunks to such a client anyway.',
    applies: ({ client }) => client === '1.0',
    lacks: 'client gets trailers',
  },
  {
    reason: 'A request with a Content-Length of 0 is complete, so it is forwarded without waiting for trailers.',
    applies: ({ request }) => request.framing === 'length' && request.bytes === 0,
    lacks: 'backend gets trailers',
  },
];

export const mayLack = (scenario: Scenario, event: Difference['lacks']): boolean =>
  DIFFERENCES.some(({ applies, lacks }) => lacks === event && applies(scenario));
