/**
 * Converts a configuration as people write it to its canonical form, before it is validated and proposed. The state
 * machine knows only the canonical form, so these forms need no feature level.
 *
 * The schema guides the conversion, so free-form values stay as they are. Unknown and invalid values also stay,
 * for validation to report. It copies only what it changes, because YAML aliases share objects between places.
 */
import type { ErrorDetail } from '../errors.ts';
import { choiceFor, itemsOf, mapChildren, type SchemaNode, TAG, tagsOf } from '../traversal.ts';
import { backendId, canonicalAddress, poolUsesTls } from './backend.ts';
import { isObject } from '../is-object.ts';
import { canonicalOption, canonicalScalar, Refusal } from './values.ts';
import { BACKENDS_MAX_COUNT, ERRORS_MAX_COUNT } from '../schema/limits.ts';

type Fields = Readonly<Record<string, unknown>>;

export const IGNORED_KEY = /^(x-|\$schema$)/;
/**
 * The lists whose items may have ignored keys, as the root may. Elsewhere, `x-api-key` is more likely a misplaced
 * header than a comment, and ignoring it could remove a condition.
 */
export const ANNOTATED_LISTS = new Set(['listeners', 'routes', 'pools', 'backends', 'certificates', 'secrets']);
/** A string that may be meant as several items, and is therefore not accepted in place of a list. */
export const SEVERAL_ITEMS = /[\s,]/;
export const FILE_FIELDS = { certFile: 'certPem', keyFile: 'keyPem' } as const;

export const isBackend = ({ properties = {} }: SchemaNode): boolean => 'id' in properties && 'address' in properties;

/** Whether a scalar can stand for a list with one item. */
export const takesSingleItem = ({ items = {} }: SchemaNode): boolean =>
  isBackend(items) || (items.type !== 'object' && items.anyOf === undefined);

/**
 * `errors` lists the values that were refused because they are ambiguous or would change their meaning. `usesTls` is
 * the setting of the stored pool, if `value` is one of its backends or a merge patch for it.
 */
export function canonicalize(
  schema: object,
  value: unknown,
  { usesTls = false } = {},
): { readonly value: unknown; readonly errors: readonly ErrorDetail[] } {
  const converter = new Converter(usesTls);
  const result = isObject(value) ? converter.object(schema, value, true) : value;
  // An empty configuration deletes everything, so it must be written as `{}`.
  if (result !== value && Object.keys(result as Fields).length === 0)
    return { value: result, errors: [{ path: '', message: 'is empty, apart from keys that are ignored' }] };
  return { value: result, errors: converter.errors };
}

class Converter {
  readonly errors: ErrorDetail[] = [];
  readonly #path: (string | number)[] = [];
  readonly #storedUsesTls: boolean;
  #usesTls: boolean;
  #backendsCount = 0;

  constructor(usesTls: boolean) {
    this.#storedUsesTls = this.#usesTls = usesTls;
  }

  object(node: SchemaNode, given: Fields, isAnnotated: boolean): Fields {
    const { properties } = node;
    if (properties === undefined) return given;
    const outerUsesTls = this.#usesTls;
    if ('upstream' in properties) this.#usesTls = poolUsesTls(given, this.#storedUsesTls);
    const converted = this.#children(node, given, (property, value, step) => {
      const field = step as string;
      if (field === 'address' && typeof value === 'string' && isBackend(node))
        return this.#accept(canonicalAddress(value, this.#usesTls), value);
      if (Object.hasOwn(properties, field)) return this.#value(property, value, field);
      if (isAnnotated && IGNORED_KEY.test(field)) return undefined;
      if ('certPem' in properties && Object.hasOwn(FILE_FIELDS, field))
        this.#refuse('is read only by the commands apply, diff and validate; nodes need certPem and keyPem');
      return value;
    }) as Fields;
    // An app has backends of its own, which may follow its further pools.
    this.#usesTls = outerUsesTls;
    return converted;
  }

  /** Converts the items or fields of a value, and tracks their paths for error messages. */
  #children(node: SchemaNode, value: unknown, convert: Parameters<typeof mapChildren>[2]): unknown {
    return mapChildren(node, value, (inner, child, step) => {
      this.#path.push(step);
      const result = convert(inner, child, step);
      this.#path.pop();
      return result;
    });
  }

  #value(node: SchemaNode, value: unknown, field: string): unknown {
    if (value === null || value === undefined) return value;
    if (node.anyOf !== undefined) {
      const tagged = withCanonicalTag(node, value);
      const choice = choiceFor(node, tagged);
      return choice === undefined ? value : this.#value(choice, tagged, field);
    }
    if (node.type === 'array') return this.#list(node, value, field);
    if (node.type === 'object') return isObject(value) ? this.object(node, value, false) : value;
    return this.#accept(canonicalScalar(node, value, field), value);
  }

  #list(node: SchemaNode, value: unknown, field: string): unknown {
    const isSingle = typeof value === 'number' || (typeof value === 'string' && !SEVERAL_ITEMS.test(value));
    const given = isSingle && takesSingleItem(node) ? [value] : value;
    if (!Array.isArray(given) || given.length > (node.maxItems ?? Infinity)) return value;
    const [hasBackends, isAnnotated] = [isBackend(itemsOf(node)), ANNOTATED_LISTS.has(field)];
    return this.#children(node, given, (items, item) => {
      if (hasBackends) return this.#backend(items, item);
      return isAnnotated && isObject(item) ? this.object(items, item, true) : this.#value(items, item, field);
    });
  }

  #backend(node: SchemaNode, item: unknown): unknown {
    // A string becomes a much larger object, which the limits of the body parser have not counted.
    if (typeof item === 'string' && ++this.#backendsCount > BACKENDS_MAX_COUNT)
      return this.#accept(new Refusal(`exceeds the limit of ${BACKENDS_MAX_COUNT} backends`), item);
    const given = typeof item === 'string' ? { address: item } : item;
    if (!isObject(given)) return given;
    const backend = this.object(node, given, true);
    const { id, address } = backend;
    if (id !== undefined || typeof address !== 'string') return backend;
    // Validation may quote the ID, so it must not contain the password of a refused URL.
    return { ...backend, id: backendId(address.slice(address.lastIndexOf('@') + 1)) };
  }

  #accept(result: unknown, given: unknown): unknown {
    if (!(result instanceof Refusal)) return result;
    this.#refuse(result.message);
    return given;
  }

  #refuse(message: string): void {
    if (this.errors.length >= ERRORS_MAX_COUNT) return;
    const path = this.#path.map((step) => (typeof step === 'number' ? `[${step}]` : `.${step}`)).join('');
    this.errors.push({ path: path.slice(1), message });
  }
}

function withCanonicalTag(node: SchemaNode, value: unknown): unknown {
  const tag = node[TAG];
  if (tag === undefined || !isObject(value) || choiceFor(node, value) !== undefined) return value;
  return { ...value, [tag]: canonicalOption(tagsOf(node), value[tag]) };
}
