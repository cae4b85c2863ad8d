/**
 * Fast codec for `backend.set`, the most frequent command. It handles only the usual layout, with plain ASCII strings.
 * Otherwise it returns null, and the caller falls back to the general codec.
 *
 * The general path (msgpackr, scan and schema) takes five times as long (`bench/encoding.ts`), on every node and for
 * every weight change.
 */
import { WEIGHT_MAX } from '@flotilla/shared/schema';
import type { BackendSet } from '../commands.ts';
import { IDS, JsonReader, PackedReader, TEXTS } from './reader.ts';
import { PackedWriter } from './writer.ts';

/** The literal bytes between the field values, in either JSON or MessagePack. */
interface Literals {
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
/** Encodes short strings as MessagePack fixstr values. */
const packed = (...texts: readonly string[]): string =>
  texts.map((text) => String.fromCharCode(0xa0 + text.length) + text).join('');
const packedBytes = (text: string): Uint8Array => Uint8Array.from(text, (unit) => unit.charCodeAt(0));

const JSON_LITERALS: Literals = {
  pool: bytesOf('{"v":1,"type":"backend.set","pool":"'),
  id: bytesOf(',"id":"'),
  weight: bytesOf(',"weight":'),
  states: STATES.map((state) => ({ state, bytes: bytesOf(`,"state":"${state}"`) })),
  author: bytesOf(',"author":"'),
  source: bytesOf(',"source":"'),
  ifMatch: bytesOf(',"ifMatch":'),
  end: bytesOf('}'),
};

const PACKED_LITERALS: Literals = {
  pool: packedBytes(`${packed('v')}\x01${packed('type', 'backend.set', 'pool')}`),
  id: packedBytes(packed('id')),
  weight: packedBytes(packed('weight')),
  states: STATES.map((state) => ({ state, bytes: packedBytes(packed('state', state)) })),
  author: packedBytes(packed('author')),
  source: packedBytes(packed('source')),
  ifMatch: packedBytes(packed('ifMatch')),
  end: new Uint8Array(0),
};

const PACKED_STATE = packedBytes(packed('state'));
const writer = new PackedWriter();

/** Decodes a JSON-encoded command. */
export function decodeBackendSet(bytes: Uint8Array): BackendSet | null {
  return readBackendSet(new JsonReader(bytes), JSON_LITERALS);
}

/** Decodes a MessagePack-encoded command. */
export function unpackBackendSet(bytes: Uint8Array): BackendSet | null {
  const reader = new PackedReader(bytes);
  const count = reader.fields();
  const command = readBackendSet(reader, PACKED_LITERALS);
  return command === null || countFields(command) !== count ? null : command;
}

/** Encodes a command as `pack` does if its fields are in the usual order. Returns null if `pack` is needed. */
export function packBackendSet(command: BackendSet): Uint8Array | null {
  const { pool, id, weight, state, author, source, ifMatch } = command;
  const count = countFields(command);
  if (command.v !== 1 || Object.keys(command).length !== count) return null;
  const literals = PACKED_LITERALS;
  writer.begin(count);
  writer.text(literals.pool, pool);
  writer.text(literals.id, id);
  if (weight !== undefined) writer.integer(literals.weight, weight);
  if (state !== undefined) writer.text(PACKED_STATE, state);
  if (author !== undefined) writer.text(literals.author, author);
  if (source !== undefined) writer.text(literals.source, source);
  if (ifMatch !== undefined) writer.integer(literals.ifMatch, ifMatch);
  return writer.end();
}

function readBackendSet(reader: JsonReader | PackedReader, literals: Literals): BackendSet | null {
  if (!reader.skip(literals.pool)) return null;
  const pool = reader.text(IDS);
  if (pool === null || !reader.skip(literals.id)) return null;
  const id = reader.text(IDS);
  if (id === null) return null;
  const weight = reader.skip(literals.weight) ? reader.integer() : undefined;
  const state = literals.states.find(({ bytes }) => reader.skip(bytes))?.state;
  const author = reader.skip(literals.author) ? reader.text(TEXTS) : undefined;
  const source = reader.skip(literals.source) ? reader.text(TEXTS) : undefined;
  const ifMatch = reader.skip(literals.ifMatch) ? reader.integer() : undefined;
  if (weight === null || author === null || source === null || ifMatch === null) return null;
  if (!reader.skip(literals.end) || !reader.isDone || (weight ?? 0) > WEIGHT_MAX) return null;
  // Absent fields are set to undefined so that all results share one hidden class.
  return { v: 1, type: 'backend.set', pool, id, weight, state, author, source, ifMatch } as BackendSet;
}

/** Counts the fields that are present. `v`, `type`, `pool` and `id` are always present. */
function countFields({ weight, state, author, source, ifMatch }: BackendSet): number {
  return 4 + countOf(weight) + countOf(state) + countOf(author) + countOf(source) + countOf(ifMatch);
}

const countOf = (field: unknown): number => (field === undefined ? 0 : 1);
