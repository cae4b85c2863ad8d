/** `flotilla demo`: runs three nodes and three sample backends on this machine until Ctrl-C. */
import { join, resolve } from 'node:path';
import type { Command } from 'commander';
import { EXIT, PORT_MAX } from '@flotilla/shared';
import { CliCommand } from '../cli-command.ts';
import { numberBetween } from '../command-base/index.ts';
import { HERE } from '../invocation.ts';
import { show } from '../output/index.ts';

/** Keeps the highest demo port, that of backend b3, within the valid range. */
const PORT_OFFSET_MAX = PORT_MAX - 9_103;

const portOffset = numberBetween(0, PORT_OFFSET_MAX);

export function demoCommand(): Command {
  return new CliCommand('demo', 'Run three nodes and three sample backends on this machine until Ctrl-C')
    .option('--data-dir <dir>', 'data directory (default: .flotilla)')
    .option('--port-offset <n>', 'offset added to every port, for running a second demo', portOffset, 0)
    .action(runDemo)
    .examples('demo', 'demo --data-dir /tmp/try-it', 'demo --port-offset 1000');
}

async function runDemo(options: { dataDir?: string; portOffset: number }): Promise<void> {
  const [{ Demo }, { planDemo }] = await Promise.all([import('./demo.ts'), import('./plan.ts')]);
  const data = options.dataDir === undefined ? join(HERE, '.flotilla') : resolve(options.dataDir);
  const demo = new Demo(planDemo(data, options.portOffset));
  const onSignal = (): void => {
    show('\nstopping …');
    void demo.stop();
  };
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, onSignal);
  try {
    await demo.start();
  } catch (error) {
    await demo.stop();
    throw error;
  }
  await demo.watch();
  process.exit(EXIT.clean);
}
