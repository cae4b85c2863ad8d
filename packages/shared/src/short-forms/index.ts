/** Converts between the canonical form of a configuration and the shorter forms that people write. */
export { backendId } from './backend.ts';
export { editorSchema } from './json-schema.ts';
export { canonicalize, FILE_FIELDS } from './lenient.ts';
