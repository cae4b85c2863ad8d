/** `flotilla init`, `join` and `join-token`: create a cluster, and add machines to it. */
import { type Command, Option } from 'commander';
import { CliCommand } from '../cli-command.ts';
import { API_PORT } from '../client/index.ts';
import { apiCommand, duration, durationOption } from '../command-base/index.ts';
import { showDone } from '../output/index.ts';
import { type InitOptions, JOIN_TOKEN_TTL_MS, type JoinOptions, validName, withSetupOptions } from './options.ts';

const WAIT_MAX_MS = 86_400_000;
const TTL_MAX_MS = 365 * 86_400_000;

export function initCommand(): Command {
  return withSetupOptions(
    new CliCommand('init', 'Create a cluster on this machine, and print the command that adds others'),
  )
    .option('--cluster-name <name>', 'name of the cluster (default: flotilla)', validName)
    .option('--new-cluster', 'create a cluster although this machine belonged to one and has lost its data')
    .addOption(
      new Option('--repair-ca', 'only correct the dates of a CA that has expired or is not yet valid').conflicts(
        'newCluster',
      ),
    )
    .action(async (options: InitOptions) => {
      const { init } = await import('./init.ts');
      await init(options);
    })
    .examples('init', 'init --node-id n1 --advertise eth1', 'init --dir ./n1 --advertise 127.0.0.1');
}

export function joinCommand(): Command {
  const command = new CliCommand('join', 'Add this machine to a cluster that init created')
    .argument('<member>', `HOST or HOST:PORT of any member, or several with commas (default port: ${API_PORT})`)
    .requiredOption('-t, --token <token>', 'token from init or join-token; - reads it from standard input');
  return withSetupOptions(command)
    .option('--witness', 'only vote, and serve no traffic')
    .option(
      '--wait <time>',
      'keep trying while no member responds or the name is in use',
      duration({ minMs: 0, maxMs: WAIT_MAX_MS, unitMs: 1_000 }),
    )
    .action(async (member: string, options: JoinOptions) => {
      const { join } = await import('./join.ts');
      await join(member, options);
    })
    .examples('join 10.0.0.1 --token join1_…', 'join 10.0.0.1 --node-id n3 --token - < token.txt');
}

export function joinTokenCommand(): Command {
  return apiCommand('join-token', 'Print a join command with a new token')
    .addOption(
      durationOption('--ttl <time>', 'how long the token is valid', JOIN_TOKEN_TTL_MS, {
        minMs: 1_000,
        maxMs: TTL_MAX_MS,
        unitMs: 1_000,
      }),
    )
    .addOption(new Option('--revoke', 'revoke all join tokens instead; members are not affected').conflicts('ttl'))
    .run(async ({ client, format }, { ttl, revoke }: { readonly ttl: number; readonly revoke?: boolean }) => {
      if (revoke === true) {
        const { body } = await client.call('DELETE /v1/join-tokens');
        return showDone(format, `revoked ${body.revoked} join token${body.revoked === 1 ? '' : 's'}`, body);
      }
      const { body } = await client.call('POST /v1/join-tokens', { body: { ttlMs: ttl } });
      const { formatJoinToken } = await import('./join-token.ts');
      const { showJoinCommand } = await import('./messages.ts');
      if (format === 'table') return showJoinCommand(body);
      return showDone(format, '', { member: body.api, token: formatJoinToken(body), expiresAt: body.expiresAt });
    })
    .examples('join-token', 'join-token --ttl 10m --output json', 'join-token --revoke');
}
