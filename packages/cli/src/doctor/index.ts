/** `flotilla doctor`: checks a running cluster, or this machine before it runs a node. */
import type { Command } from 'commander';
import { EXIT, oneLine } from '@flotilla/shared';
import { apiCommand, apiContext, findLocalNode } from '../command-base/index.ts';
import { colors, showDone } from '../output/index.ts';
import { condense } from './condense.ts';
import type { CheckResult } from './check-result.ts';

const PAINT = { ok: colors.green, skipped: colors.dim, warning: colors.yellow, failure: colors.red };
const STATUS_WIDTH = 9;
const CHECK_WIDTH = 14;

export function doctorCommand(): Command {
  return apiCommand(
    'doctor',
    'Check capabilities, ports, clocks, disks, file limits, peers, restarts and backups, and show what to fix',
  )
    .option(
      '--config <file>',
      'settings file of this node (default: that of init or join, or flotilla.yaml here or in /etc/flotilla)',
    )
    .action(runDoctor)
    .examples('doctor', 'doctor --server 10.0.0.11:7400 --output json')
    .notes(`If a node responds, all members of its cluster are checked. Otherwise this machine is checked. The exit code is 1 if
a check fails or the cluster has a critical problem; warnings do not change it.`);
}

async function runDoctor({ config }: { readonly config?: string }, command: Command): Promise<void> {
  const { apiUrlOf, examine, readLocalNode } = await import('./examine.ts');
  const isServerGiven = command.getOptionValueSource('server') !== 'default';
  const local = isServerGiven && config === undefined ? null : readLocalNode(config ?? findLocalNode()?.settingsFile);
  let context = apiContext(command);
  const own = isServerGiven || !local?.settings ? null : new URL(apiUrlOf(local.settings));
  // A context that already has only this node may also have its credentials.
  if (own !== null && (context.servers.length > 1 || context.servers[0]?.port !== own.port)) {
    command.setOptionValueWithSource('server', own.origin, 'config');
    context = apiContext(command);
  }
  const findings = await examine(context, local);
  const count = (status: CheckResult['status']): number => findings.filter((item) => item.status === status).length;
  const [failures, warnings] = [count('failure'), count('warning')];
  const summary = `${failures} failure${failures === 1 ? '' : 's'}, ${warnings} warning${warnings === 1 ? '' : 's'}`;
  showDone(context.format, [...condense(findings).flatMap(linesOf), '', summary].join('\n'), {
    ok: failures === 0,
    findings,
  });
  if (failures > 0) process.exitCode = EXIT.failure;
}

function linesOf({ status, check, node, message, fix }: CheckResult): string[] {
  const text = oneLine(node === null ? message : `${node}: ${message}`);
  const line = `${PAINT[status](status.padEnd(STATUS_WIDTH))}${check.padEnd(CHECK_WIDTH)}${text}`;
  const indent = ' '.repeat(STATUS_WIDTH + CHECK_WIDTH);
  const steps = fix?.split('\n') ?? [];
  return [line, ...steps.map((step, at) => `${indent}${at === 0 ? colors.bold('fix:') : '    '} ${oneLine(step)}`)];
}
