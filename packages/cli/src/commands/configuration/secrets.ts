/** `flotilla secrets`. The commands `get`, `delete` and `apply` handle secrets like any other resource. */
import { isatty } from 'node:tty';
import type { Command } from 'commander';
import { EXIT, oneLine } from '@flotilla/shared';
import { CliCommand } from '../../cli-command.ts';
import { CliError } from '../../cli-error.ts';
import { joinQueries } from '../../client/index.ts';
import { apiCommand, apiContext, waitOption } from '../../command-base/index.ts';
import { readDocument } from '../../document/index.ts';
import { confirmAffected, type GuardOptions, guardQuery, showWritten, withGuardOptions } from '../../guards/index.ts';
import { warn } from '../../output/index.ts';
import { checkNames } from './config.ts';
import { ownerCommands, type OwnerOptions, ownerQuery, withOwnerOptions } from './owners.ts';

type SetOptions = GuardOptions & OwnerOptions & { readonly file?: string; readonly yes?: boolean };

export function secretsCommand(): Command {
  const secrets = new CliCommand('secrets', 'Store secrets for filters');
  for (const command of [setCommand(), ...ownerCommands('secret')]) secrets.addCommand(command);
  return secrets.examples('secrets set users --file users.htpasswd', 'get secrets', 'delete secrets users');
}

function setCommand(): Command {
  const set = apiCommand('set', 'Create or replace a secret, with the text of a file or of standard input')
    .argument('<name>', 'name of the secret')
    .option('--file <file>', 'file that contains the value (default: standard input)')
    .option('-y, --yes', 'do not ask if apps use the secret (implied without a terminal)')
    .addOption(waitOption());
  return (
    withGuardOptions(withOwnerOptions(set))
      // The default error message would repeat the extra argument, which is probably the value.
      .allowExcessArguments()
      .action(async (name: string, options: SetOptions, command: Command) => {
        if (command.args.length > 1 || name.includes('='))
          throw new CliError(
            EXIT.usage,
            'other users can see arguments; pass the value with --file or on standard input',
          );
        checkNames([name]);
        const context = apiContext(command);
        const { client } = context;
        const query = joinQueries({ wait: options.wait }, ownerQuery(options), await guardQuery(client, options));
        const request = { params: { name }, query, body: { value: readValue(options.file ?? '-') } };
        await confirmAffected(() => client.dryRun('PUT /v1/secrets/:name', request), options);
        const { body } = await client.call('PUT /v1/secrets/:name', request);
        const result = body.created ? 'created' : body.changed ? 'replaced' : 'unchanged';
        await showWritten(context, `revision ${body.revision}: secret ${name} ${result}`, body, {
          ...options,
          item: `secrets.${name}`,
        });
        for (const { message } of body.warnings ?? []) warn(oneLine(message));
      })
      .examples('secrets set users --file users.htpasswd', 'secrets set client-secret --app shop < secret.txt')
      .notes('One line break at the end of the text is removed.')
  );
}

function readValue(file: string): string {
  // Touching `process.stdin` would make a pipe non-blocking, and reading it would fail if the writer is slow.
  if (file === '-' && isatty(0))
    throw new CliError(EXIT.usage, 'pass the value with --file, or redirect standard input');
  // Editors and `echo` end the text with a line break that is not part of a password or key.
  const value = readDocument(file).replace(/\r?\n$/, '');
  if (value === '') throw new CliError(EXIT.usage, `${file === '-' ? 'standard input' : file} is empty`);
  return value;
}
