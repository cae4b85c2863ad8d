/**
 * Records what a release offers to programs, for test/integration/promises.test.ts to hold later versions against:
 *
 *   ./scripts/with-node node test/promises/record.ts 0.3.0            the code of this clone
 *   ./scripts/with-node node test/promises/record.ts 0.1.0 43d2a31    that of a commit
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { REPOSITORY } from '../harness/process.ts';
import { releasedCode } from '../harness/released-code.ts';
import { offered } from './offered.ts';

const EXIT_USAGE = 64;
const [version, commit] = process.argv.slice(2);
if (version === undefined || !/^\d+\.\d+\.\d+$/.test(version)) {
  console.error('usage: ./scripts/with-node node test/promises/record.ts VERSION [COMMIT]');
  process.exit(EXIT_USAGE);
}
const lists = await offered(commit === undefined ? REPOSITORY : await releasedCode(commit));
// One fact a line: a difference between two releases is read as such.
const sections = Object.entries(lists).map(([list, facts]) => {
  const lines = Object.entries(facts).map(([name, fact]) => `    ${JSON.stringify(name)}: ${JSON.stringify(fact)}`);
  return `  ${JSON.stringify(list)}: {\n${lines.sort().join(',\n')}\n  }`;
});
const file = join(REPOSITORY, 'test/promises', `${version}.json`);
writeFileSync(file, `{\n${sections.join(',\n')}\n}\n`);
const routes = Object.keys(lists.requests).filter((name) => !/ (\?|body)/.test(name));
const unasked = routes.filter((route) => !Object.keys(lists.answers).some((name) => name.startsWith(`${route} `)));
console.log(`recorded in ${file}; no answers of ${unasked.join(', ')}`);
