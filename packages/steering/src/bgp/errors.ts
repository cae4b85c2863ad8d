/** The error codes of BGP NOTIFICATION messages (RFC 4271, 4486, 6608, 9003, 9234, 9384, 9687) and their texts. */

export interface BgpError {
  readonly code: number;
  readonly subcode: number;
  readonly data: Buffer;
}

export const HEADER = 1;
export const OPEN = 2;
export const HOLD_EXPIRED = 4;
export const STATE = 5;
export const CEASE = 6;

export const CEASE_SHUTDOWN = 2;
export const CEASE_DECONFIGURED = 3;
export const CEASE_CONFIGURATION = 6;
export const CEASE_BFD_DOWN = 10;

const NAMES: Readonly<Record<number, readonly [name: string, ...subcodes: string[]]>> = {
  [HEADER]: ['message header', 'not synchronized', 'bad length', 'bad type'],
  [OPEN]: [
    'OPEN message',
    'unsupported version',
    'wrong AS number',
    'bad router ID',
    'unsupported parameter',
    'authentication failed',
    'unacceptable hold time',
    'unsupported capability',
    'code 8',
    'code 9',
    'code 10',
    'role mismatch',
  ],
  3: [
    'UPDATE message',
    'malformed attributes',
    'unknown attribute',
    'missing attribute',
    'bad attribute flags',
    'bad attribute length',
    'bad origin',
    'routing loop',
    'bad next hop',
    'bad optional attribute',
    'bad network',
    'malformed AS path',
  ],
  [HOLD_EXPIRED]: ['hold time expired'],
  [STATE]: ['unexpected message', 'while opening', 'while confirming', 'in an established session'],
  [CEASE]: [
    'session closed',
    'too many prefixes',
    'administrative shutdown',
    'neighbor removed from its configuration',
    'administrative reset',
    'connection rejected',
    'configuration changed',
    'connection collision',
    'out of resources',
    'hard reset',
    'BFD down',
  ],
  7: ['ROUTE-REFRESH message', 'bad length'],
  8: ['send hold time expired'],
};

export function bgpError(code: number, subcode = 0, data = Buffer.alloc(0)): BgpError {
  return { code, subcode, data };
}

export function describeError({ code, subcode, data }: BgpError): string {
  const [name = `error ${code}`, ...subcodes] = NAMES[code] ?? [];
  const detail = subcode === 0 ? '' : `: ${subcodes[subcode - 1] ?? `code ${subcode}`}`;
  const shutdownMessage = code === CEASE ? shutdownCommunication(data) : '';
  return `${name}${detail}${shutdownMessage === '' ? '' : ` ("${shutdownMessage}")`}`;
}

/** Decodes the shutdown reason that an operator entered on the router: a length and UTF-8 text (RFC 9003). */
function shutdownCommunication(data: Buffer): string {
  const text = data.subarray(1, 1 + (data[0] ?? 0)).toString('utf8');
  // Strip control characters, because the text ends up in logs and terminals.
  return text.replace(/[\p{C}"\uFFFD]+/gu, ' ').trim();
}
