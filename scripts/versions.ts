/** Reads the versions of Flotilla, of Node.js and of the base image from the files that define them. */
import { readFileSync } from 'node:fs';
import manifest from '../package.json' with { type: 'json' };

function find(path: string, pattern: RegExp): string {
  const found = pattern.exec(readFileSync(new URL(`../${path}`, import.meta.url), 'utf8'))?.[1];
  if (found === undefined) throw new Error(`${path} has no line that matches ${String(pattern)}`);
  return found;
}

export const VERSION: string = manifest.version;
export const NODE_VERSION: string = find('scripts/bootstrap.mjs', /^const NODE_VERSION = '(.+)';$/m);
export const BASE_IMAGE: string = find('Dockerfile', /^FROM (\S+)/m);
