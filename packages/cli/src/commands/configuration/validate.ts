/**
 * `flotilla validate`: checks a configuration or the settings of a node offline, for example in CI. If a server is
 * given, that node checks the configuration, including what depends on the cluster.
 */
import type { Command } from 'commander';
import { oneLine } from '@flotilla/shared';
import { loadCheckApps } from '../../apps/index.ts';
import { apiCommand, apiContext } from '../../command-base/index.ts';
import {
  hasApps,
  loadCheckFile,
  loadConfigSource,
  rejectWarnings,
  strictOption,
  withConfigSource,
} from '../../document/index.ts';
import { type OutputFormat, remark, showDone } from '../../output/index.ts';

interface ValidateOptions {
  readonly expandEnv?: boolean;
  readonly strict?: boolean;
  readonly output: OutputFormat;
}

export function validateCommand(): Command {
  return withConfigSource(
    apiCommand('validate', 'Check a configuration, an app or the settings of a node; works offline'),
  )
    .addOption(strictOption())
    .action(async (file: string, { expandEnv, strict, output }: ValidateOptions, command: Command) => {
      const isNodeNamed = command.getOptionValueSource('server') !== 'default';
      const client = isNodeNamed ? apiContext(command).client : null;
      const files = (await loadConfigSource()).readConfigFiles(file);
      const check = hasApps(files) ? (await loadCheckApps()).checkApps : (await loadCheckFile()).checkFile;
      const { warnings, notChecked } = await check(files, client, expandEnv);
      if (strict === true) rejectWarnings(warnings);
      if (notChecked.length > 0) remark('Not checked, because it depends on the cluster (use --server to ask a node):');
      for (const { path, message } of notChecked) remark(oneLine(`  ${path}: ${message}`));
      showDone(output, 'valid', { valid: true, warnings, notChecked });
    })
    .examples('validate cluster.yaml', 'validate conf.d --server 10.0.0.1:7400', 'validate flotilla.yaml')
    .notes(`If --server or FLOTILLA_SERVER is set, that node checks the configuration, including what depends on the cluster.
Node settings are checked together with the FLOTILLA_ variables and the files that they name.`);
}
