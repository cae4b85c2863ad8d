/** Resolves the references of an OpenAPI document, for tests that walk its operations and schemas. */
import { isObject } from '@flotilla/shared';

/** Throws if a reference has no target. Keywords beside a reference override those of its target. */
export function dereference<T>(document: T): T {
  const targets = new Map<string, object>();
  const targetOf = (reference: string): object => {
    const steps = reference.split('/').slice(1);
    const target = steps.reduce<unknown>((parent, step) => (isObject(parent) ? parent[step] : undefined), document);
    if (target === undefined) throw new Error(`${reference} is not defined`);
    return resolve(target) as object;
  };
  const resolve = (value: unknown): unknown => {
    if (Array.isArray(value)) return value.map(resolve);
    if (!isObject(value)) return value;
    const { $ref, ...others } = value;
    const own = Object.fromEntries(Object.entries(others).map(([key, child]) => [key, resolve(child)]));
    return typeof $ref === 'string' ? { ...targets.getOrInsertComputed($ref, targetOf), ...own } : own;
  };
  return resolve(document) as T;
}
