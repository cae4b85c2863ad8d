/**
 * The frequent change of the configuration: weight or state of one backend that exists. Planned and committed like any other one,
 * without the parts that it cannot touch; its texts and what undoes it are made when somebody reads them.
 */
import type { ErrorDetail, StoredBackend } from '@flotilla/shared';
import { CHAR_MAX_BYTES, type Story } from '../../../../state/change.ts';
import type { Context } from '../../../../state/context.ts';
import { recordAudit, recordRevision } from '../../../../state/journal.ts';
import type { UndoRow } from '../../../../state/rows.ts';
import { numbersRow } from '../backend-rows.ts';
import { type ConfigPlan, emptyPlan } from '../config-plan.ts';
import type { PlannedOk } from '../plan-result.ts';
import type { BackendRow } from '../tables.ts';

const NOTHING: readonly ErrorDetail[] = [];
/** Names and numbers of the undo record and the summary. */
const ENVELOPE_MAX_BYTES = 300;
/** Fields whose length is counted below or is in the envelope; later ones are written to be measured. */
const BOUNDED = { id: 0, address: 0, weight: 0, state: 0, priority: 0, tags: 0 };

export class NumbersPlan implements PlannedOk, Story {
  readonly #key: string;
  readonly #row: BackendRow;
  readonly #config: StoredBackend;

  /** `key`: of the backend, whose row is `row`; `config`: with its new numbers, and otherwise the same. */
  constructor(key: string, row: BackendRow, config: StoredBackend) {
    this.#key = key;
    this.#row = row;
    this.#config = config;
  }

  get ok(): true {
    return true;
  }

  get warnings(): readonly ErrorDetail[] {
    return NOTHING;
  }

  get plan(): ConfigPlan {
    return { ...emptyPlan(), backends: { [this.#key]: this.#config } };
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

  get undo(): UndoRow {
    return this.#isDiscovered ? {} : { backends: { [this.#key]: this.#row.config } };
  }

  get maxBytes(): number {
    const { config } = this.#row;
    const { id, address, tags } = config;
    let chars = 2 * this.#key.length + id.length + address.length;
    for (const name in config)
      if (!(name in BOUNDED)) chars += JSON.stringify(config[name as keyof StoredBackend]).length;
    for (const name in tags) chars += name.length + (tags[name] as string).length + '"":"",'.length;
    return ENVELOPE_MAX_BYTES + chars * CHAR_MAX_BYTES;
  }

  /** Not part of the document: its numbers make no revision, and none undoes them. */
  get #isDiscovered(): boolean {
    return this.#row.discovered !== undefined;
  }

  /** `isConditional`: it uses the revision up, so that exactly one writer wins it. */
  commit(context: Context, isConditional: boolean): void {
    const { pool, config } = this.#row;
    context.state.backends.set(this.#key, numbersRow(this.#row, this.#config, context.timeMs));
    context.changes.backend(this.#key, pool, config.id);
    if (this.#isDiscovered && !isConditional) recordAudit(context, this.target, this.summary);
    else recordRevision(context, this);
  }
}
