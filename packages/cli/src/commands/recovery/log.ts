/**
 * `flotilla log`: prints the Raft log from the disk of a stopped node, one entry per line. For a running cluster, use
 * `flotilla audit` or `flotilla history`.
 */
import { type Command, Option } from 'commander';
import { readStoredLog, type StoredLog } from '@flotilla/node';
import { errorText, EXIT, oneLine } from '@flotilla/shared';
import { CliCommand } from '../../cli-command.ts';
import { CliError } from '../../cli-error.ts';
import { requiredDataDir, wholeNumber } from '../../command-base/index.ts';
import {
  colors,
  entryLine,
  LOG_HEAD,
  OUTPUT_FORMATS,
  type OutputFormat,
  remark,
  show,
  showStep,
  snapshotLine,
  timeOf,
} from '../../output/index.ts';

interface LogOptions {
  readonly from: number;
  readonly to: number;
  readonly limit: number;
  readonly output: OutputFormat;
}

export function logCommand(): Command {
  return new CliCommand('log', 'Print the log entries on the disk of a stopped node')
    .option('--data-dir <dir>', 'data directory of the node, which must be stopped (required)')
    .addOption(
      new Option('--from <index>', 'first entry to print').default(0, 'the first on disk').argParser(wholeNumber),
    )
    .addOption(
      new Option('--to <index>', 'last entry to print').default(Infinity, 'the last on disk').argParser(wholeNumber),
    )
    .addOption(
      new Option('--limit <n>', 'print only this many entries from the end of the range')
        .default(Infinity, 'all')
        .argParser(wholeNumber),
    )
    .addOption(
      new Option('-o, --output <format>', 'output format; json prints one complete entry per line')
        .choices(OUTPUT_FORMATS)
        .default('table'),
    )
    .action(log)
    .addHelpText('after', `\nThe output contains no private keys, secrets, session keys or credentials in headers.`)
    .examples(
      'log --data-dir /var/lib/flotilla --limit 20',
      'log --data-dir /var/lib/flotilla --from 1200 --to 1300 -o json | jq \'select(.content.author == "alice")\'',
    );
}

async function log({ from, to, limit, output }: LogOptions, command: Command): Promise<void> {
  const data = requiredDataDir(command);
  if (from > to) throw new CliError(EXIT.usage, `--from ${from} is greater than --to ${to}`);
  const stored = await readStoredLog(data, { from, to, last: limit }).catch((error: unknown) => {
    throw new CliError(EXIT.disk, `cannot read the log: ${errorText(error)}`);
  });
  if (output === 'table') showLines(stored);
  else showValues(output, stored);
  const { faults, firstIndex, lastIndex } = stored;
  if (faults.length === 0) return;
  const readable = lastIndex < firstIndex ? 'no entry is readable' : `readable up to entry ${lastIndex}`;
  const hint = 'Do not start the node with this data. See "Replace or remove a node" in docs/nodes.md.';
  throw new CliError(EXIT.disk, `the store is damaged, ${readable}: ${faults.join('; ')}\n${hint}`);
}

/** Prints the snapshot, if any, and then the entries, all with the same top-level fields. */
function showValues(format: OutputFormat, { snapshot, entries }: StoredLog): void {
  if (snapshot !== null) {
    const { index, term, timeMs, ...content } = snapshot;
    showStep(format, '', { index, term, time: timeOf(timeMs), type: 'snapshot', content });
  }
  for (const { index, term, timeMs, ...rest } of entries)
    showStep(format, '', { index, term, time: timeOf(timeMs), ...rest });
}

function showLines({ replica, clusterId, snapshot, firstIndex, lastIndex, entries }: StoredLog): void {
  const range = lastIndex < firstIndex ? 'no entries' : `entries ${firstIndex} to ${lastIndex}`;
  remark(oneLine(`${replica || 'a node without a cluster'}${clusterId && ` of cluster ${clusterId}`}: ${range}`));
  if (snapshot !== null) remark(snapshotLine(snapshot));
  let isFirst = true;
  for (const entry of entries) {
    if (isFirst) show(colors.bold(LOG_HEAD));
    isFirst = false;
    show(entryLine(entry));
  }
}
