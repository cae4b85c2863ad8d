/**
 * Replaces sources as they are loaded. `NODE_OPTIONS` imports this file into every process and thread of a test. Its
 * URL names the file with the sources, because tests choose the other variables of the programs that they start.
 */
import { readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';
import { fileURLToPath } from 'node:url';

const file = new URL(import.meta.url).searchParams.get('sources') ?? '';
const sources = JSON.parse(readFileSync(file, 'utf8')) as Record<string, string>;

registerHooks({
  load(url, context, nextLoad) {
    const loaded = nextLoad(url, context);
    const source = url.startsWith('file:') ? sources[fileURLToPath(url)] : undefined;
    return source === undefined ? loaded : { ...loaded, source };
  },
});
