/**
 * Fast path for changing the weight or state of an existing backend. It skips the planning steps that such a change
 * cannot affect, and builds the summary and undo record lazily.
 */
import type { ErrorDetail, StoredBackend } from '@flotilla/shared';
import { CHAR_MAX_BYTES, type ChangeDescription } from '../../../state/change.ts';
import type { Context } from '../../../state/context.ts';
import type { RowHash } from '../../../state/hash.ts';
import { recordAudit, recordRevision } from '../../../state/journal.ts';
import type { Ownership, UndoRow } from '../../../state/rows.ts';
import { writeBackend } from './backend-rows.ts';
import { ownerOfKey, recordsOwners } from './changed-owners.ts';
import { emptyPlan } from './config-plan.ts';
import type { ConfigPlan, PlannedOk } from './plan-result.ts';
import type { BackendRow } from './tables.ts';

const NO_WARNINGS: readonly ErrorDetail[] = [];
/** Upper bound for the keys and numbers in the undo record and the summary. */
const ENVELOPE_MAX_BYTES = 300;
/**
 * Fields that `maxBytes` counts explicitly or that the envelope covers. Any other field is serialized to measure it.
 */
const BOUNDED = { id: 0, address: 0, weight: 0, state: 0, priority: 0, tags: 0 };

export class BackendSetPlan implements PlannedOk, ChangeDescription {
  readonly #key: string;
  readonly #row: BackendRow;
  readonly #config: StoredBackend;
  /** Set by `commit`. */
  ownership: Ownership | undefined;

  /** `key` and `row` identify the backend. `config` differs from `row.config` only in weight or state. */
  constructor(key: string, row: BackendRow, config: StoredBackend) {
    this.#key = key;
    this.#row = row;
    this.#config = config;
  }

  get ok(): true {
    return true;
  }

  get warnings(): readonly ErrorDetail[] {
    return NO_WARNINGS;
  }

  get plan(): ConfigPlan {
    return { ...emptyPlan(), backends: { [this.#key]: this.#config } };
  }

  get isWeightOnly(): boolean {
    return this.#config.state === this.#row.config.state;
  }

  get target(): string {
    return `backend ${this.#key}`;
  }

  get summary(): string {
    const [before, after] = [this.#row.config, this.#config];
    const parts: string[] = [];
    if (after.weight !== before.weight) parts.push(`weight ${before.weight} → ${after.weight}`);
    if (after.state !== before.state) parts.push(`state ${before.state} → ${after.state}`);
    return `${this.target}: ${parts.join(', ')}`;
  }

  writeUndo(hash: RowHash): void {
    if (this.#isDiscovered) return hash.raw('{}');
    hash.raw('{"backends":{');
    hash.text(this.#key);
    hash.raw(':');
    hash.value(this.#row.config);
    hash.raw('}}');
  }

  get undo(): UndoRow {
    return this.#isDiscovered ? {} : { backends: { [this.#key]: this.#row.config } };
  }

  get maxBytes(): number {
    const { config } = this.#row;
    const { id, address, tags } = config;
    let chars = 2 * this.#key.length + id.length + address.length;
    chars += this.ownership?.owners[0]?.length ?? 0;
    for (const name in config)
      if (!(name in BOUNDED)) chars += JSON.stringify(config[name as keyof StoredBackend]).length;
    for (const name in tags) chars += name.length + (tags[name] as string).length + '"":"",'.length;
    return ENVELOPE_MAX_BYTES + chars * CHAR_MAX_BYTES;
  }

  /**
   * Discovered backends are not in the configuration document, so changing them creates no revision and cannot be
   * rolled back.
   */
  get #isDiscovered(): boolean {
    return this.#row.discovered !== undefined;
  }

  /** A conditional write always creates a revision, so that only one of several concurrent writers succeeds. */
  commit(context: Context, isConditional: boolean): void {
    const { state } = context;
    if (recordsOwners(state)) {
      const isVersion = this.#config.weight !== this.#row.config.weight && !this.#isDiscovered;
      this.ownership = { owners: isVersion ? [ownerOfKey(state, `pool/${this.#row.pool}`)] : [] };
    }
    writeBackend(context, this.#key, this.#config);
    if (this.#isDiscovered && !isConditional) recordAudit(context, this.target, this.summary, this.isWeightOnly);
    else recordRevision(context, this);
  }
}
