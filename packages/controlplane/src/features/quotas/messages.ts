/** The messages with which nodes share their limits. Lists of numbers travel as base64 of little-endian Float64 values. */
import type { BucketAmount } from '@flotilla/shared';
import Type, { type Static } from 'typebox';

const numbers = Type.String();

/** Unknown fields are allowed, so that later versions can add some. */
export const ReportSchema = Type.Object({
  from: Type.String(),
  /** The nodes that get all of the sender's usage, including the sender. */
  view: Type.String(),
  /** The requests that the sender has admitted since its previous report. */
  usage: numbers,
  /** A part of the sender's table, for a peer that may have missed reports. */
  copy: numbers,
  /** The session of the receiver to which the whole table has been copied, or ''. */
  copiedTo: Type.String(),
  hasHistory: Type.Boolean(),
  weight: Type.Number({ minimum: 0, maximum: 1 }),
  /** `claims` and `turn` are unused, but the previous release requires them. */
  claims: Type.Optional(numbers),
  turn: Type.Optional(Type.Integer({ minimum: 0 })),
});
export type Report = Static<typeof ReportSchema>;

export interface Reply {
  /** Changes when the control thread restarts. */
  readonly session: string;
  readonly view: string;
  readonly weight: number;
  /** For each key in the report's usage, the requests that this node has admitted but not had confirmed. */
  readonly pending: string;
  /** Always empty. The previous release requires the field. */
  readonly claims?: '';
}

export function isReply(value: unknown): value is Reply {
  const { session, view, weight, pending } = (value ?? {}) as Partial<Record<keyof Reply, unknown>>;
  return Number.isFinite(weight) && [session, view, pending].every((field) => typeof field === 'string');
}

export function encodeNumbers(values: readonly number[]): string {
  return Buffer.from(new Float64Array(values).buffer).toString('base64');
}

export function decodeNumbers(text: string): Float64Array {
  const bytes = Buffer.from(text, 'base64');
  const values = new Float64Array(Math.floor(bytes.length / Float64Array.BYTES_PER_ELEMENT));
  bytes.copy(new Uint8Array(values.buffer));
  // One NaN would make a bucket admit everything.
  return values.map((value) => (Number.isFinite(value) ? value : 0));
}

export function encodeBuckets(buckets: readonly BucketAmount[]): string {
  const values: number[] = [];
  for (const { high, low, intervalMs, amount } of buckets) values.push(high, low, intervalMs, amount);
  return encodeNumbers(values);
}

export function decodeBuckets(text: string): BucketAmount[] {
  const values = decodeNumbers(text);
  return Array.from({ length: Math.floor(values.length / 4) }, (_, row) => {
    const at = (column: number): number => values[4 * row + column] as number;
    return { high: at(0), low: at(1), intervalMs: Math.abs(at(2)), amount: Math.abs(at(3)) };
  });
}
