/**
 * Searches for messages that the proxy and a strict reference parser read differently. Prints the seed first and the
 * coverage at the end, and exits with 1 if there is a disagreement. `--case` reproduces a single case.
 *
 *   ./scripts/with-node node test/fuzz/main.ts [--minutes N] [--seed N] [--case N]
 */
import { parseArgs } from 'node:util';
import { fuzz } from './fuzz.ts';

const MINUTE_MS = 60_000;

const { values } = parseArgs({
  options: { minutes: { type: 'string', default: '1' }, seed: { type: 'string' }, case: { type: 'string' } },
});
const print = (text: string): void => void process.stdout.write(`${text}\n`);
const seed = Number(values.case ?? values.seed ?? Date.now() % 1_000_000_000);
print(`seed ${seed}`);
// A node would only log an uncaught exception in the proxy. Here it is a finding.
process.on('uncaughtException', (error) => {
  print(`uncaught exception: ${error.stack ?? error.message}`);
  process.exit(1);
});
const report = await fuzz({
  seed,
  milliseconds: Number(values.minutes) * MINUTE_MS,
  ...(values.case === undefined ? {} : { casesCount: 1 }),
  progress: print,
});
for (const [name, { tried, forwarded, refused }] of report.coverage)
  if (tried > 0)
    print(
      `${name.padEnd(48)}${String(tried).padStart(8)} tried${String(forwarded).padStart(8)} forwarded${String(refused).padStart(8)} refused`,
    );
for (const { round, seed: caseSeed, mutations, text } of report.disagreements)
  print(
    `\n${round} case ${caseSeed} (${mutations.join(', ')}): ./scripts/with-node node test/fuzz/main.ts --case ${caseSeed}\n  ${text}`,
  );
print(`\n${report.cases} cases in ${report.seconds.toFixed(0)} s, ${report.disagreements.length} disagreements`);
process.exitCode = report.disagreements.length > 0 ? 1 : 0;
