/** Lets filters read and edit the fields of a head. Their names and values become strings on first use. */
import { type HeaderEditor, type HeaderField, RESERVED_HEADERS } from '@flotilla/shared';
import { trimBlanks } from '../message/field-lists.ts';
import { foldName, isFoldedName } from '../message/field-names.ts';
import { type Field, fieldOf, NO_FIELDS } from '../message/field.ts';
import { withoutFields } from '../message/select-fields.ts';

const TOKEN = /^[!#$%&'*+.^_`|~0-9A-Za-z-]+$/;
const VALUE = /^[\t\x20-\x7e\x80-\xff]*$/;

export class EditableHeaders implements HeaderEditor {
  readonly #original: readonly Field[];
  #fields: HeaderField[] | null = null;
  /** The folded names of all removed or replaced headers. */
  readonly dropped: string[] = [];
  #added: HeaderField[] = [];
  /** Credentials that authentication filters have taken out of a request. See `identity.ts`. */
  consumedAuthorization: readonly string[] | null = null;
  consumedCookies: string | null = null;

  constructor(fields: readonly Field[]) {
    this.#original = fields;
  }

  entries(): readonly HeaderField[] {
    return [...this.#current()];
  }

  /** Like `entries`, without the original fields that `isOmitted` selects. Those that were added come last. */
  entriesWithout(isOmitted: (name: string) => boolean): readonly HeaderField[] {
    return this.#current().filter((field) => this.#added.includes(field) || !isOmitted(field[0]));
  }

  get(name: string): string | undefined {
    const values = this.getAll(name);
    return values.length <= 1 ? values[0] : values.join(name.toLowerCase() === 'cookie' ? '; ' : ', ');
  }

  getAll(name: string): string[] {
    const lowerName = name.toLowerCase();
    const values: string[] = [];
    for (const [other, value] of this.#current())
      if (other.length === lowerName.length && other.toLowerCase() === lowerName) values.push(value);
    return values;
  }

  set(name: string, value: string): void {
    checkField(name, value);
    this.drop(foldName(name));
    this.#add(name, value);
  }

  append(name: string, value: string): void {
    checkField(name, value);
    if (foldName(name) === 'host') throw new Error('a message can have only one Host header');
    this.#add(name, value);
  }

  remove(name: string): void {
    checkField(name, '');
    if (foldName(name) === 'host') throw new Error('the Host header can be set, but not removed');
    this.drop(foldName(name));
  }

  /** Removes a header even if it is reserved. Only the pipeline may do that. */
  drop(folded: string): void {
    const isDropped = ([name]: HeaderField): boolean => isFoldedName(name, 0, name.length, folded);
    if (this.#current().some(isDropped)) {
      this.#fields = this.#current().filter((field) => !isDropped(field));
      this.#added = this.#added.filter((field) => !isDropped(field));
    }
    if (folded === 'authorization') this.consumedAuthorization = null;
    if (!this.dropped.includes(folded)) this.dropped.push(folded);
  }

  /** Removes folded names from Connection, with which a client could hide a filter's header from other servers. */
  unlist(names: readonly string[]): void {
    const fields = this.#current();
    for (const [at, [name, value]] of fields.entries()) {
      if (!isFoldedName(name, 0, name.length, 'connection')) continue;
      const kept = value.split(',').filter((option) => !names.includes(foldName(trimBlanks(option))));
      fields[at] = [name, trimBlanks(kept.join(','))];
    }
  }

  /**
   * Applies the edits to fields, by default the original ones. `configured` fields are added too. A filter can
   * replace those, but does not remove them when it removes a client's header of the same name.
   */
  edited(fields = this.#original, configured = NO_FIELDS): Field[] {
    const replaced = configured.length === 0 ? [] : this.#added.map(([name]) => foldName(name));
    const kept = withoutFields(
      configured,
      replaced.filter((name) => this.dropped.includes(name)),
    );
    return withoutFields(fields, this.dropped).concat(kept, toFields(this.#added));
  }

  #add(name: string, value: string): void {
    const field = [name, trimBlanks(value)] as const;
    this.#current().push(field);
    this.#added.push(field);
  }

  #current(): HeaderField[] {
    return (this.#fields ??= toPairs(this.#original));
  }
}

/** Throws unless a filter may write this header. */
export function checkField(name: string, value: string): void {
  if (!TOKEN.test(name)) throw new Error(`${JSON.stringify(name)} is not a valid header name`);
  if (isReservedHeader(name)) throw new Error(`the ${name} header cannot be changed`);
  if (typeof value !== 'string' || !VALUE.test(value))
    throw new Error(`the value of ${name} must be a string of bytes without control characters`);
}

export const isReservedHeader = (name: string): boolean => RESERVED_HEADERS.includes(foldName(name));

/** The pairs must have been checked. */
export const toFields = (pairs: readonly HeaderField[]): Field[] => pairs.map(([name, value]) => fieldOf(name, value));

export const toPairs = (fields: readonly Field[]): HeaderField[] => fields.map(({ name, value }) => [name, value]);
