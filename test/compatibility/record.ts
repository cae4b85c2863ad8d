/**
 * Records the public interface of a release for test/integration/compatibility.test.ts:
 *
 *   ./scripts/with-node node test/compatibility/record.ts 0.4.0            records this checkout
 *   ./scripts/with-node node test/compatibility/record.ts 0.1.0 43d2a31    records a commit
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { REPOSITORY } from '../harness/process.ts';
import { releasedCode } from '../harness/released-code.ts';
import { collectInterface } from './public-interface.ts';

const EXIT_USAGE = 64;
const [version, commit] = process.argv.slice(2);
if (version === undefined || !/^\d+\.\d+\.\d+$/.test(version)) {
  console.error('usage: ./scripts/with-node node test/compatibility/record.ts VERSION [COMMIT]');
  process.exit(EXIT_USAGE);
}
const lists = await collectInterface(commit === undefined ? REPOSITORY : await releasedCode(commit));
// Write one fact per line, so that the records of two releases can be diffed.
const sections = Object.entries(lists).map(([list, facts]) => {
  const lines = Object.entries(facts).map(([name, fact]) => `    ${JSON.stringify(name)}: ${JSON.stringify(fact)}`);
  return `  ${JSON.stringify(list)}: {\n${lines.sort().join(',\n')}\n  }`;
});
const file = join(REPOSITORY, 'test/compatibility', `${version}.json`);
writeFileSync(file, `{\n${sections.join(',\n')}\n}\n`);
const routes = Object.keys(lists.requests).filter((name) => /^[A-Z]+ \S+$/.test(name));
const unrecorded = routes.filter((route) => !Object.keys(lists.answers).some((name) => name.startsWith(`${route} `)));
console.log(`recorded in ${file}; no responses recorded for ${unrecorded.join(', ')}`);
