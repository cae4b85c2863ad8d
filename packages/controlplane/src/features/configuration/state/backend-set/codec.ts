/**
 * The frequent command, `backend.set`, read from its bytes without a parser where they are what `encodeCommand` writes, with plain
 * texts. Null means nothing: `codec.ts` reads those bytes like any other command.
 *
 * Worth its lines: by msgpackr, scan and schema the same bytes take five times as long (`bench/encoding.ts`), on every node, for
 * every weight that is written.
 */
import { WEIGHT_MAX } from '@flotilla/shared/schema';
import type { BackendSet } from '../commands.ts';
import { IDS, JsonReader, PackedReader, TEXTS } from './reader.ts';

/** What stands between the values of the command's fields, in one of the two forms. */
interface Words {
  readonly pool: Uint8Array;
  readonly id: Uint8Array;
  readonly weight: Uint8Array;
  readonly states: readonly { readonly state: 'enabled' | 'draining' | 'maintenance'; readonly bytes: Uint8Array }[];
  readonly author: Uint8Array;
  readonly source: Uint8Array;
  readonly ifMatch: Uint8Array;
  readonly end: Uint8Array;
}

const STATES = ['enabled', 'draining', 'maintenance'] as const;
const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);
/** Texts as MessagePack has them: short ones, each behind its length. */
const packed = (...texts: readonly string[]): string =>
  texts.map((text) => String.fromCharCode(0xa0 + text.length) + text).join('');
const packedBytes = (text: string): Uint8Array => Uint8Array.from(text, (unit) => unit.charCodeAt(0));

const JSON_WORDS: Words = {
  pool: bytesOf('{"v":1,"type":"backend.set","pool":"'),
  id: bytesOf(',"id":"'),
  weight: bytesOf(',"weight":'),
  states: STATES.map((state) => ({ state, bytes: bytesOf(`,"state":"${state}"`) })),
  author: bytesOf(',"author":"'),
  source: bytesOf(',"source":"'),
  ifMatch: bytesOf(',"ifMatch":'),
  end: bytesOf('}'),
};

const PACKED_WORDS: Words = {
  pool: packedBytes(`${packed('v')}\x01${packed('type', 'backend.set', 'pool')}`),
  id: packedBytes(packed('id')),
  weight: packedBytes(packed('weight')),
  states: STATES.map((state) => ({ state, bytes: packedBytes(packed('state', state)) })),
  author: packedBytes(packed('author')),
  source: packedBytes(packed('source')),
  ifMatch: packedBytes(packed('ifMatch')),
  end: new Uint8Array(0),
};

/** Of a command as JSON text. */
export function decodeBackendSet(bytes: Uint8Array): BackendSet | null {
  return readBackendSet(new JsonReader(bytes), JSON_WORDS);
}

/** Of a packed one. */
export function unpackBackendSet(bytes: Uint8Array): BackendSet | null {
  const reader = new PackedReader(bytes);
  const count = reader.fields();
  const command = readBackendSet(reader, PACKED_WORDS);
  return command === null || fieldsOf(command) !== count ? null : command;
}

function readBackendSet(reader: JsonReader | PackedReader, words: Words): BackendSet | null {
  if (!reader.skip(words.pool)) return null;
  const pool = reader.text(IDS);
  if (pool === null || !reader.skip(words.id)) return null;
  const id = reader.text(IDS);
  if (id === null) return null;
  const weight = reader.skip(words.weight) ? reader.integer() : undefined;
  const state = words.states.find(({ bytes }) => reader.skip(bytes))?.state;
  const author = reader.skip(words.author) ? reader.text(TEXTS) : undefined;
  const source = reader.skip(words.source) ? reader.text(TEXTS) : undefined;
  const ifMatch = reader.skip(words.ifMatch) ? reader.integer() : undefined;
  if (weight === null || author === null || source === null || ifMatch === null) return null;
  if (!reader.skip(words.end) || !reader.isDone || (weight ?? 0) > WEIGHT_MAX) return null;
  // One shape for all of them: what is not given is undefined.
  return { v: 1, type: 'backend.set', pool, id, weight, state, author, source, ifMatch } as BackendSet;
}

/** That are given. `v`, `type`, `pool` and `id` always are. */
function fieldsOf({ weight, state, author, source, ifMatch }: BackendSet): number {
  const given = [weight, state, author, source, ifMatch].filter((field) => field !== undefined);
  return 4 + given.length;
}
