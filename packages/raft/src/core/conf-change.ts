/**
 * Computes the configuration that results from a membership change, and encodes the change as a log entry. See
 * membership.ts for when a change takes effect.
 *
 * A change that adds or removes at most one voter takes a single step (§4.1 of the thesis), because the old and new
 * majorities always overlap. Any other change goes through a joint configuration, in which both majorities must agree
 * (§6 of the paper).
 */
import { isJoint } from './quorum.ts';
import type { ConfChange, ConfState, ConfStep, ReplicaId } from './types.ts';

/** Returns the configuration after the change, or null if the change is invalid for `conf`. */
export function applyChange(conf: ConfState, change: ConfChange): ConfState | null {
  if (change.steps.length === 0) return isJoint(conf) ? leaveJoint(conf) : null;
  if (isJoint(conf)) return null;
  const ids = change.steps.map((step) => step.id);
  if (new Set(ids).size !== ids.length || ids.includes('')) return null;
  const simple = applySteps({ ...conf, votersOutgoing: [] }, change.steps);
  if (simple.voters.length === 0 || addsDuplicateName(simple, change.steps)) return null;
  if (voterDistance(conf.voters, simple.voters) <= 1) return simple;
  return applySteps({ ...conf, votersOutgoing: conf.voters, autoLeave: true }, change.steps);
}

/** Returns the node name in a replica id, which is the part before `#`. */
export function replicaName(replica: ReplicaId): string {
  const at = replica.indexOf('#');
  return at < 0 ? replica : replica.slice(0, at);
}

/**
 * Whether the change adds a second replica with the name of an existing member. A name has one replica at a time, so
 * the old one must be removed first or in the same change. The check is here because only the leader, which serializes
 * changes, can detect a conflict between concurrent requests.
 */
function addsDuplicateName({ voters, learners }: ConfState, steps: readonly ConfStep[]): boolean {
  const members = [...voters, ...learners];
  const isHeldByAnother = (id: ReplicaId) =>
    members.some((other) => other !== id && replicaName(other) === replicaName(id));
  return steps.some(({ op, id }) => op !== 'remove' && isHeldByAnother(id));
}

function voterDistance(a: readonly ReplicaId[], b: readonly ReplicaId[]): number {
  return a.filter((id) => !b.includes(id)).length + b.filter((id) => !a.includes(id)).length;
}

function applySteps(conf: ConfState, steps: readonly ConfStep[]): ConfState {
  const voters = new Set(conf.voters);
  const learners = new Set(conf.learners);
  const learnersNext = new Set(conf.learnersNext);
  for (const { op, id } of steps) {
    voters.delete(id);
    learners.delete(id);
    learnersNext.delete(id);
    if (op === 'add-voter') voters.add(id);
    // A voter of the outgoing configuration keeps voting. It becomes a learner when the joint configuration is left.
    else if (op === 'add-learner') (conf.votersOutgoing.includes(id) ? learnersNext : learners).add(id);
  }
  return {
    voters: [...voters].sort(),
    votersOutgoing: conf.votersOutgoing,
    learners: [...learners].sort(),
    learnersNext: [...learnersNext].sort(),
    autoLeave: conf.autoLeave,
  };
}

function leaveJoint(conf: ConfState): ConfState {
  return {
    voters: conf.voters,
    votersOutgoing: [],
    learners: [...new Set([...conf.learners, ...conf.learnersNext])].sort(),
    learnersNext: [],
    autoLeave: false,
  };
}

/** Content of a membership change entry: the change and the resulting configuration. */
export interface ConfEntry {
  readonly change: ConfChange;
  /**
   * The complete configuration, not a delta. A replica that joins with an empty log does not know the previous
   * configuration, but must reach the same result as the other members.
   */
  readonly conf: ConfState;
}

const VERSION = 1;
const OPS: readonly ConfStep['op'][] = ['add-voter', 'add-learner', 'remove'];

class Writer {
  readonly #encoder = new TextEncoder();
  readonly #bytes: number[] = [];

  u8(value: number): this {
    this.#bytes.push(value);
    return this;
  }

  u16(value: number): this {
    return this.u8(value >> 8).u8(value & 0xff);
  }

  text(value: string): this {
    const bytes = this.#encoder.encode(value);
    this.u16(bytes.length);
    for (const byte of bytes) this.u8(byte);
    return this;
  }

  list(ids: readonly ReplicaId[]): this {
    this.u16(ids.length);
    for (const id of ids) this.text(id);
    return this;
  }

  finish(tail: Uint8Array): Uint8Array {
    const all = new Uint8Array(this.#bytes.length + tail.length);
    all.set(this.#bytes);
    all.set(tail, this.#bytes.length);
    return all;
  }
}

/** Reads the fields of a membership change entry. Throws RangeError when reading past the end. */
class Reader {
  readonly #decoder = new TextDecoder();
  readonly #view: DataView;
  readonly #bytes: Uint8Array;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  u8(): number {
    this.#at += 1;
    return this.#view.getUint8(this.#at - 1);
  }

  u16(): number {
    this.#at += 2;
    return this.#view.getUint16(this.#at - 2);
  }

  text(): string {
    const end = this.u16() + this.#at;
    if (end > this.#bytes.length) throw new RangeError('string extends past the end of the entry');
    const text = this.#decoder.decode(this.#bytes.subarray(this.#at, end));
    this.#at = end;
    return text;
  }

  list(): ReplicaId[] {
    return Array.from({ length: this.u16() }, () => this.text());
  }

  tail(): Uint8Array {
    return this.#bytes.slice(this.#at);
  }
}

/**
 * Encodes a membership change entry. Layout, big-endian: version u8; step count u16, then op u8 and id per step;
 * voters, outgoing voters, learners and next learners, each as count u16 and ids; autoLeave u8; the context. An id is
 * its length u16 followed by UTF-8.
 */
export function encodeConfEntry({ change, conf }: ConfEntry): Uint8Array {
  const writer = new Writer().u8(VERSION).u16(change.steps.length);
  for (const { op, id } of change.steps) writer.u8(OPS.indexOf(op)).text(id);
  writer.list(conf.voters).list(conf.votersOutgoing).list(conf.learners).list(conf.learnersNext);
  return writer.u8(conf.autoLeave ? 1 : 0).finish(change.context);
}

/** Decodes a membership change entry. Returns null if it is malformed or has an unknown version. */
export function decodeConfEntry(bytes: Uint8Array): ConfEntry | null {
  try {
    const reader = new Reader(bytes);
    if (reader.u8() !== VERSION) return null;
    const steps = Array.from({ length: reader.u16() }, (): ConfStep => {
      const op = OPS[reader.u8()];
      if (op === undefined) throw new RangeError('unknown step');
      return { op, id: reader.text() };
    });
    const conf: ConfState = {
      voters: reader.list(),
      votersOutgoing: reader.list(),
      learners: reader.list(),
      learnersNext: reader.list(),
      autoLeave: reader.u8() === 1,
    };
    return { change: { steps, context: reader.tail() }, conf };
  } catch (error) {
    if (error instanceof RangeError) return null;
    throw error;
  }
}
