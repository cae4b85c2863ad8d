/** Rewrites the pages in docs/reference. Run it after changing a schema, a command or a node setting. */
import { writeFile } from 'node:fs/promises';
import { GENERATED_PAGES } from './pages.ts';

for (const [path, generate] of Object.entries(GENERATED_PAGES)) {
  await writeFile(new URL(`../../${path}`, import.meta.url), await generate());
  console.log(`wrote ${path}`);
}
