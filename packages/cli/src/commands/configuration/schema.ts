/** `flotilla schema`: prints the JSON Schema with which editors complete and check configuration files. */
import type { Command } from 'commander';
import { editorSchema } from '@flotilla/shared/yaml';
import { examples } from '../../invocation.ts';
import { jsonText, show } from '../../output/index.ts';

export function registerSchema(program: Command): void {
  program
    .command('schema')
    .description('Print the JSON Schema of cluster files and apps, for editors')
    .action(async () => {
      const { ConfigSchema } = await import('@flotilla/shared/schema');
      const { AppSchema } = await import('@flotilla/shared/apps');
      show(jsonText(editorSchema(ConfigSchema, AppSchema), 2));
    })
    .addHelpText(
      'after',
      `${examples('schema > flotilla.schema.json')}
Then add this line to a YAML file: # yaml-language-server: $schema=flotilla.schema.json
`,
    );
}
