/** Finds a file's media type. The index of `mime` itself would be built in every thread, whether it serves files or not. */
import { extname } from 'node:path';
import otherTypes from 'mime/types/other.js';
import standardTypes from 'mime/types/standard.js';

let byExtension: Map<string, string> | undefined;

function buildIndex(): Map<string, string> {
  const index = new Map<string, string>();
  for (const [type, extensions] of Object.entries<readonly string[]>({ ...standardTypes, ...otherTypes })) {
    // An asterisk marks an extension for which another type takes precedence.
    for (const extension of extensions) if (!extension.startsWith('*')) index.set(`.${extension}`, type);
  }
  return index;
}

export function mediaTypeOf(path: string): string {
  return (byExtension ??= buildIndex()).get(extname(path).toLowerCase()) ?? 'application/octet-stream';
}
