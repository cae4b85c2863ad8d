/**
 * MessagePack encoding of the frames that open a formation exchange or a snapshot stream. Newer versions may add
 * fields, which older versions ignore. Every field is validated on read, so malformed input throws FormatError.
 */
import { pack, unpack } from '@flotilla/shared/packed';
import type { ConfState, SnapshotMeta } from '../core/types.ts';
import { FormatError } from './bytes.ts';
import type { ByteWriter } from './bytes.ts';

/** Maximum nesting depth: frame, snapshot metadata, configuration, list of ids. */
const DEPTH_MAX_COUNT = 4;
const LIST_MAX_COUNT = 1024;

export function writePacked(writer: ByteWriter, value: object): void {
  const bytes = pack(value);
  if (bytes === null) throw new RangeError('the value cannot be encoded as MessagePack without loss');
  writer.raw(bytes);
}

export function readPacked(payload: Buffer): PackedFields {
  const unpacked = unpack(payload, DEPTH_MAX_COUNT);
  if (!unpacked.ok) throw new FormatError(`the frame ${unpacked.error}`);
  return new PackedFields(unpacked.value);
}

/** Typed access to the fields of a decoded map. */
export class PackedFields {
  readonly #fields: Readonly<Record<string, unknown>>;

  constructor(value: unknown) {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) throw new FormatError('not a map');
    this.#fields = value as Readonly<Record<string, unknown>>;
  }

  text(name: string): string {
    const value = this.#fields[name];
    return typeof value === 'string' ? value : invalidField(name);
  }

  integer(name: string): number {
    const value = this.#fields[name];
    return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0 ? value : invalidField(name);
  }

  texts(name: string): string[] {
    const value = this.#fields[name];
    if (!Array.isArray(value) || value.length > LIST_MAX_COUNT) return invalidField(name);
    return value.every((item): item is string => typeof item === 'string') ? value : invalidField(name);
  }

  conf(name: string): ConfState {
    const conf = new PackedFields(this.#fields[name]);
    const autoLeave = conf.#fields['autoLeave'];
    return {
      voters: conf.texts('voters'),
      votersOutgoing: conf.texts('votersOutgoing'),
      learners: conf.texts('learners'),
      learnersNext: conf.texts('learnersNext'),
      autoLeave: typeof autoLeave === 'boolean' ? autoLeave : invalidField('autoLeave'),
    };
  }

  snapshot(name: string): SnapshotMeta {
    const meta = new PackedFields(this.#fields[name]);
    return {
      index: meta.integer('index'),
      term: meta.integer('term'),
      conf: meta.conf('conf'),
      digest: meta.text('digest'),
      sizeBytes: meta.integer('sizeBytes'),
      ...(meta.#fields['checksum'] === undefined ? {} : { checksum: meta.text('checksum') }),
    };
  }
}

function invalidField(name: string): never {
  throw new FormatError(`field ${name} is missing or has the wrong type`);
}
