/** `flotilla schema`: prints the JSON Schema with which editors complete and check configuration files. */
import type { Command } from 'commander';
import { editorSchema } from '@flotilla/shared/yaml';
import { CliCommand } from '../../cli-command.ts';
import { jsonText, show } from '../../output/index.ts';

export function schemaCommand(): Command {
  return new CliCommand('schema', 'Print the JSON Schema of cluster files and apps, for editors')
    .action(async () => {
      const { ConfigSchema } = await import('@flotilla/shared/schema');
      const { AppSchema } = await import('@flotilla/shared/apps');
      show(jsonText(editorSchema(ConfigSchema, AppSchema), 2));
    })
    .examples('schema > flotilla.schema.json')
    .notes(`Then add this line to a YAML file: # yaml-language-server: $schema=flotilla.schema.json`);
}
