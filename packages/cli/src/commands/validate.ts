/**
 * `flotilla validate`: checks a configuration file offline, for example in CI. If a server is given, the check runs on
 * that node and also covers what depends on the cluster.
 */
import type { Command } from 'commander';
import { checkDocument, type DocumentCheck } from '@flotilla/node';
import type { ApiClient } from '../client/api-client.ts';
import { readDocument } from '../document/document-file.ts';
import { oneLine, remark } from '../output/terminal.ts';
import type { OutputFormat } from '../output/render.ts';
import { examples } from '../invocation.ts';
import { apiCommand, apiContext, showDone } from './api-command.ts';

export function registerValidate(program: Command): void {
  program.addCommand(
    apiCommand('validate', 'Check a configuration file and list all errors; works offline')
      .argument('<file>', 'YAML or JSON file, or - for standard input')
      .action(async (file: string, _options, command: Command) => {
        const isNodeNamed = command.getOptionValueSource('server') !== 'default';
        const client = isNodeNamed ? apiContext(command).client : null;
        const text = readDocument(file);
        const { warnings, notChecked } =
          client === null ? await checkDocument(text) : await validateOnNode(client, text);
        for (const { path, message } of warnings) remark(oneLine(`warning: ${path}: ${message}`));
        if (notChecked.length > 0)
          remark('Not checked, because it depends on the cluster (use --server to ask a node):');
        for (const { path, message } of notChecked) remark(oneLine(`  ${path}: ${message}`));
        const { output } = command.opts<{ output: OutputFormat }>();
        showDone(output, 'valid', { valid: true, warnings, notChecked });
      })
      .addHelpText(
        'after',
        `${examples('validate cluster.yaml', 'validate cluster.yaml --server 10.0.0.1:7400')}
If --server or FLOTILLA_SERVER is set, that node validates the file and also checks settings that depend on the cluster.
`,
      ),
  );
}

async function validateOnNode(client: ApiClient, yaml: string): Promise<DocumentCheck> {
  const { warnings } = await client.dryRun('PUT /v1/config', { yaml });
  return { warnings, notChecked: [] };
}
