/**
 * Sorts requests into classes, and learns how long each class usually takes, so that like is compared with like.
 *
 * A class is a method and the pattern of a path, such as `GET /products/*`. While a pattern has had no response, as on a
 * site with a name for each article, its parent stands in: all paths with the same first segment and file extension.
 */
import { CLASS, CLASS_LENGTH, classCell } from './traffic-table.ts';
import {
  LATE_MARGIN_MS,
  LATE_RATIO,
  LEARNING_COUNT,
  LONG_MS,
  QUICK_MS,
  SAMPLE_PAUSE_MS,
  SMOOTHING_RATIO,
  USUAL_PERIOD_MS,
} from './tuning.ts';

/** These bound the work for one path. */
const SEGMENTS_MAX_COUNT = 4;
const PATH_MAX_CHARS = 256;

const [SLASH, DOT, ZERO, NINE, LETTER_V] = [0x2f, 0x2e, 0x30, 0x39, 0x76];
const FNV_PRIME = 0x01000193;
/** Keeps a hash within the integers that V8 stores without allocating. */
const HASH_MASK = 0x3fffffff;

const mix = (hash: number, code: number): number => Math.imul(hash ^ code, FNV_PRIME);
/** No hash is 0, which marks a free cell. */
const finish = (hash: number): number => (hash ^ (hash >>> 15)) & HASH_MASK || 1;

/** `pattern` and `parent` are hashes. */
export interface ClassNames {
  pattern: number;
  parent: number;
  hasExtension: boolean;
}

/** Fills `names`. A segment with a digit is most likely an ID and is left out, unless it is a version such as `v2`. */
export function nameClass(names: ClassNames, seed: number, path: string): void {
  const end = Math.min(path.length, PATH_MAX_CHARS);
  let pattern = seed;
  let parent = ~seed;
  let segment = 0;
  let extension = 0;
  let isId = false;
  let segmentsCount = 0;
  for (let at = 1; at <= end; at++) {
    const code = at === end ? SLASH : path.charCodeAt(at);
    if (code !== SLASH) {
      segment = mix(segment, code);
      if (code === DOT || extension !== 0) extension = mix(code === DOT ? 0 : extension, code);
      if (code >= ZERO && code <= NINE)
        isId ||= path.charCodeAt(at - 1) !== LETTER_V || path.charCodeAt(at - 2) !== SLASH;
      continue;
    }
    if (isId) segment = 0;
    if (++segmentsCount <= SEGMENTS_MAX_COUNT) pattern = mix(pattern, segment);
    if (segmentsCount === 1 && at < end - 1) parent = mix(parent, segment);
    if (at < end) extension = 0;
    segment = 0;
    isId = false;
  }
  names.pattern = finish(mix(pattern, extension));
  names.parent = finish(mix(parent, extension));
  names.hasExtension = extension !== 0;
}

/** The names under which the same class is learned for the backend in `slot` alone. */
export function namesAt({ pattern, parent, hasExtension }: ClassNames, slot: number): ClassNames {
  return { pattern: -finish(mix(pattern, slot)), parent: -finish(mix(parent, slot)), hasExtension };
}

/** Returns the cell that describes a request, or -1 if there is nothing to compare it with. */
export function findClass(table: Float64Array, { pattern, parent }: ClassNames): number {
  const own = classCell(pattern);
  if (table[own + CLASS.owner] === pattern) return own;
  const other = classCell(parent);
  return table[other + CLASS.owner] === parent ? other : -1;
}

export const lateAfterMs = (usualMs: number): number => LATE_RATIO * usualMs + LATE_MARGIN_MS;
export const promptMs = (usualMs: number): number => lateAfterMs(usualMs) / 2;

/** A class ceases to be quick as soon as its requests wait in a backlog. One of pages does not become quick by a placeholder. */
export const isQuick = (table: Float64Array, cell: number): boolean =>
  cell >= 0 &&
  (table[cell + CLASS.recentMs] as number) < QUICK_MS &&
  (table[cell + CLASS.usualMs] as number) < LATE_MARGIN_MS;

/** True for long polls and the like. They may need no worker, so they say nothing about a backlog and never wait for one. */
export const isLong = (table: Float64Array, cell: number): boolean =>
  cell >= 0 && (table[cell + CLASS.usualMs] as number) > LONG_MS;

export interface Sample {
  readonly latencyMs: number;
  readonly nowMs: number;
  /** False if the latency may include a wait in a backlog, or is that of an error. */
  readonly isUsual: boolean;
}

/**
 * A busy class takes only some samples, so that threads rarely write to the same memory. Its first samples
 * are further apart, because the quickest responses arrive first.
 */
export function wantsSample(table: Float64Array, { pattern }: ClassNames, nowMs: number): boolean {
  const cell = classCell(pattern);
  const pauseMs = table[cell + CLASS.samplesCount] === LEARNING_COUNT ? SAMPLE_PAUSE_MS : LATE_MARGIN_MS;
  return (table[cell + CLASS.sampledMs] as number) + pauseMs < nowMs;
}

export function learn(table: Float64Array, { pattern, parent }: ClassNames, sample: Sample): void {
  learnIn(table, pattern, sample);
  learnIn(table, parent, sample);
}

function learnIn(table: Float64Array, hash: number, { latencyMs, nowMs, isUsual }: Sample): void {
  const cell = classCell(hash);
  const ageMs = Math.max(0, nowMs - (table[cell + CLASS.sampledMs] as number));
  if (table[cell + CLASS.owner] !== hash) {
    // A crawler with endless paths must not displace the classes that are in use.
    if (table[cell + CLASS.samplesCount] === LEARNING_COUNT && ageMs < USUAL_PERIOD_MS) return;
    table.fill(0, cell, cell + CLASS_LENGTH);
    table[cell + CLASS.owner] = hash;
    table[cell + CLASS.recentMs] = table[cell + CLASS.usualMs] = latencyMs;
  }
  const count = table[cell + CLASS.samplesCount] as number;
  table[cell + CLASS.sampledMs] = nowMs;
  approach(table, cell + CLASS.recentMs, latencyMs, SMOOTHING_RATIO);
  if (!isUsual) return;
  const usualMs = table[cell + CLASS.usualMs] as number;
  const isLate = count >= LEARNING_COUNT / 2 && latencyMs > lateAfterMs(usualMs);
  if (count < LEARNING_COUNT && !isLate) {
    approach(table, cell + CLASS.usualMs, latencyMs, 1 / (count + 1));
    table[cell + CLASS.samplesCount] = count + 1;
    return;
  }
  // A slow dependency must raise the usual latency only gradually, or the same requests would look like more work.
  const weight = Math.min(ageMs / USUAL_PERIOD_MS, 1 / LEARNING_COUNT);
  approach(table, cell + CLASS.usualMs, Math.min(latencyMs, LATE_RATIO * usualMs + QUICK_MS), weight);
}

/** Moves an average toward a sample. */
export function approach(values: Float64Array, offset: number, sample: number, weight: number): void {
  values[offset] = (values[offset] as number) + (sample - (values[offset] as number)) * weight;
}
