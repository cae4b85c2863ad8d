/**
 * Serializes and restores snapshots. A snapshot starts with a one-line JSON header (scalars, table sizes and digest),
 * followed by each table's rows in header order, and then the pin records. Formats 1 and 2 (with pins) write rows as
 * `[key,value]` JSON lines. Format 3 uses MessagePack, and is written once the cluster has the required feature level.
 * All formats must remain readable.
 *
 * Capturing only copies references to the immutable rows, which are serialized later in slices. This module is
 * synchronous. `machine.ts` yields to the event loop between slices.
 */
import { LEVEL_OF, PIN_RECORD_BYTES } from '@flotilla/shared';
import { clusterLevel } from '../state/feature-level.ts';
import { SNAPSHOT_CHUNK_BYTES, SNAPSHOT_ROW_MAX_BYTES } from '../state/limits.ts';
import type { Meta, ReadonlyState, State, TableName } from '../state/state.ts';
import { type CapturedRows, rowText } from '../state/table.ts';
import { stateDigest } from './digest.ts';
import { emptyState, rebuildDerived, TABLE_NAMES } from './registry.ts';
import { parseLine, RowReader, RowWriter } from './snapshot-rows.ts';

const FORMAT = 1;
const FORMAT_WITH_PINS = 2;
const FORMAT_PACKED = 3;
const NEWLINE = 0x0a;

export interface SnapshotHeader {
  readonly format: number;
  readonly digest: string;
  readonly meta: Meta;
  /** Row counts of the non-empty tables. Omitting empty ones keeps the snapshot readable by versions that lack them. */
  readonly tables: readonly (readonly [name: TableName, rows: number])[];
  /** The number of pins. Absent if there are none. */
  readonly pins?: number;
}

export interface Captured {
  /** The size with JSON rows. For a MessagePack snapshot this overestimates by about a quarter. */
  readonly sizeBytes: number;
  readonly digest: string;
  /** The snapshot bytes, serialized lazily in slices of about `SNAPSHOT_CHUNK_BYTES`. */
  readonly slices: Iterable<Uint8Array>;
}

export function captureState(state: State): Captured {
  const digest = stateDigest(state);
  const tables = TABLE_NAMES.filter((name) => state[name].size > 0).map((name) => [name, state[name].size] as const);
  const pins = state.pins.capture();
  const head = { digest, meta: { ...state.meta }, tables };
  const isPacked = clusterLevel(state) >= LEVEL_OF.packedLog;
  const format = isPacked ? FORMAT_PACKED : pins.count === 0 ? FORMAT : FORMAT_WITH_PINS;
  const header: SnapshotHeader = { format, ...head, ...(pins.count === 0 ? {} : { pins: pins.count }) };
  const headerBytes = new TextEncoder().encode(`${JSON.stringify(header)}\n`);
  const rows = TABLE_NAMES.map((name) => state[name].capture());
  const textBytes = TABLE_NAMES.reduce((sum, name) => sum + state[name].bytes + state[name].size, headerBytes.length);
  const sizeBytes = textBytes + pins.count * PIN_RECORD_BYTES;
  return {
    sizeBytes,
    digest,
    slices: chained([headerBytes], isPacked ? packRows(rows) : writeLines(rows), pins.slices),
  };
}

/** The approximate size of a snapshot or backup, without capturing one. */
export const stateSizeBytes = (state: ReadonlyState): number =>
  TABLE_NAMES.reduce((sum, name) => sum + (state as State)[name].bytes, state.pins.size * PIN_RECORD_BYTES);

type Rows = readonly CapturedRows<unknown>[];

function* chained(...parts: readonly Iterable<Uint8Array>[]): Generator<Uint8Array> {
  for (const part of parts) yield* part;
}

function* packRows(tables: Rows): Generator<Uint8Array> {
  const writer = new RowWriter();
  for (const { keys, valueAt } of tables) {
    for (const [at, key] of keys.entries()) {
      const full = writer.add(key, valueAt(at));
      if (full !== null) yield full;
    }
  }
  const rest = writer.rest();
  if (rest !== null) yield rest;
}

function* writeLines(tables: Rows): Generator<Uint8Array> {
  const encoder = new TextEncoder();
  let text = '';
  for (const { keys, valueAt } of tables) {
    for (const [at, key] of keys.entries()) {
      text += `${rowText(key, valueAt(at))}\n`;
      if (text.length < SNAPSHOT_CHUNK_BYTES) continue;
      yield encoder.encode(text);
      text = '';
    }
  }
  if (text !== '') yield encoder.encode(text);
}

/** Builds a new state from a stream of snapshot chunks. Throws if the snapshot is corrupt. */
export class SnapshotReader {
  readonly #state: State;
  readonly #decoder = new TextDecoder('utf-8', { fatal: true });
  #rest = '';
  #header: SnapshotHeader | null = null;
  #table = 0;
  /** The number of rows still expected for the current table. */
  #left = 0;
  /** The number of text lines still expected: the header and, in formats 1 and 2, the rows. */
  #lines = 1;
  readonly #packed = new RowReader();
  #pins = 0;
  #record = new Uint8Array(0);

  constructor(pinsMaxCount?: number) {
    this.#state = emptyState(pinsMaxCount);
  }

  push(chunk: Uint8Array): void {
    let rest = chunk;
    // Parsing the header raises the expected line count, and those rows may be in the same chunk.
    while (this.#lines > 0 && rest.length > 0) {
      const end = this.#endOfText(rest);
      this.#pushText(rest.subarray(0, end));
      rest = rest.subarray(end);
    }
    if (this.#packed.left > 0 && rest.length > 0) rest = this.#packed.push(rest, (row) => this.#take(row));
    if (rest.length > 0) this.#pushPins(rest);
  }

  /** Returns the length of the chunk's prefix that belongs to expected text lines. */
  #endOfText(chunk: Uint8Array): number {
    let at = 0;
    for (let lines = this.#lines; lines > 0; lines--) {
      const newline = chunk.indexOf(NEWLINE, at);
      if (newline < 0) return chunk.length;
      at = newline + 1;
    }
    return at;
  }

  #pushText(chunk: Uint8Array): void {
    const complete = chunk.includes(NEWLINE);
    this.#rest += this.#decoder.decode(chunk, { stream: true });
    if (this.#rest.length > SNAPSHOT_ROW_MAX_BYTES) throw new Error('snapshot: a line exceeds the size limit');
    if (!complete) return;
    const lines = this.#rest.split('\n');
    this.#rest = lines.pop() ?? '';
    this.#lines -= lines.length;
    for (const line of lines) this.#take(parseLine(line));
  }

  #pushPins(chunk: Uint8Array): void {
    const bytes = this.#record.length === 0 ? chunk : Buffer.concat([this.#record, chunk]);
    const whole = bytes.length - (bytes.length % PIN_RECORD_BYTES);
    this.#pins += whole / PIN_RECORD_BYTES;
    if (this.#pins > (this.#header?.pins ?? 0)) throw new Error('snapshot: it has more rows than its header says');
    this.#state.pins.addRecords(bytes.subarray(0, whole));
    this.#record = bytes.slice(whole);
  }

  finish(): State {
    if (this.#rest + this.#decoder.decode() !== '') throw new Error('snapshot: it ends in the middle of a line');
    if (this.#header === null) throw new Error('snapshot: it is empty');
    if (this.#lines + this.#packed.left > 0) throw new Error('snapshot: it has fewer rows than its header says');
    if (this.#record.length > 0 || this.#pins !== (this.#header.pins ?? 0)) {
      throw new Error('snapshot: the number of pins does not match the header');
    }
    const digest = stateDigest(this.#state);
    if (digest !== this.#header.digest) {
      throw new Error(`snapshot: its digest is ${digest}, its header says ${this.#header.digest}`);
    }
    rebuildDerived(this.#state);
    return this.#state;
  }

  #take(value: unknown): void {
    if (this.#header === null) {
      this.#header = readHeader(value);
      Object.assign(this.#state.meta, this.#header.meta);
      this.#left = this.#header.tables[0]?.[1] ?? 0;
      const rows = this.#header.tables.reduce((sum, [, count]) => sum + count, 0);
      if (this.#header.format === FORMAT_PACKED) this.#packed.left = rows;
      else this.#lines += rows;
      return;
    }
    const { tables } = this.#header;
    while (this.#left === 0 && this.#table < tables.length) this.#left = tables[++this.#table]?.[1] ?? 0;
    const name = tables[this.#table]?.[0];
    if (name === undefined) throw new Error('snapshot: it has more rows than its header says');
    if (!Array.isArray(value) || value.length !== 2 || typeof value[0] !== 'string')
      throw new Error('snapshot: a row is not a key-value pair');
    this.#state[name].set(value[0], value[1] as never);
    this.#left--;
  }
}

/** Parses the header from a snapshot's first chunk, which always contains all of it. */
export function readSnapshotHeader(bytes: Uint8Array): SnapshotHeader {
  const end = bytes.indexOf(NEWLINE);
  return readHeader(parseLine(new TextDecoder().decode(bytes.subarray(0, Math.max(0, end)))));
}

function readHeader(value: unknown): SnapshotHeader {
  const header = value as Partial<SnapshotHeader> | null;
  if (![FORMAT, FORMAT_WITH_PINS, FORMAT_PACKED].includes(header?.format ?? 0)) {
    throw new Error(
      `snapshot: this version reads formats up to ${FORMAT_PACKED}, not ${header?.format}: install a newer version`,
    );
  }
  for (const [name] of header?.tables ?? []) {
    if (TABLE_NAMES.includes(name)) continue;
    throw new Error(`snapshot: unknown table "${name}"; it may have been written by a newer version`);
  }
  return header as SnapshotHeader;
}
