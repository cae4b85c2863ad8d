/** `flotilla notify test`: has a node send a test message to the webhooks, and prints what each receiver did. */
import type { Command } from 'commander';
import { EXIT } from '@flotilla/shared';
import { CliCommand } from '../../cli-command.ts';
import { CliError } from '../../cli-error.ts';
import { apiCommand, apiContext } from '../../command-base/index.ts';
import { showDone } from '../../output/index.ts';

/** A node waits up to 10 s for the receivers, and up to 20 s for a peer that does so. */
const CALL = { repeatAfterMs: 25_000 };

export function notifyCommand(): Command {
  const test = apiCommand('test', 'Send a test message, and fail unless every receiver accepts it')
    .argument('[secret]', 'test only the webhook whose URL is in this secret')
    .option('--from <node>', 'the node that sends (default: the leader)')
    .action(runTest)
    .examples('notify test', 'notify test pager --from n2');
  return new CliCommand('notify', 'Test the webhooks that are notified of problems')
    .addCommand(test)
    .examples('notify test');
}

async function runTest(secret: string | undefined, { from }: { from?: string }, command: Command): Promise<void> {
  // A usage error of the API would repeat the value.
  if (secret?.includes('/') === true) throw new CliError(EXIT.usage, 'pass the name of the secret, not the URL');
  const { client, format } = apiContext(command);
  const request = { ...CALL, body: { urlSecret: secret, node: from } };
  const { body } = await client.call('POST /v1/notifications/test', request);
  const lines = body.items.map(({ urlSecret, format: kind, error }) => {
    const result = error === null ? `accepted the test from ${body.node}` : `failed from ${body.node}: ${error}`;
    return `${urlSecret} (${kind}): ${result}`;
  });
  showDone(format, lines.join('\n'), body);
  const failedCount = body.items.filter(({ error }) => error !== null).length;
  if (failedCount > 0)
    throw new CliError(EXIT.failure, `the test failed for ${failedCount} of ${body.items.length} webhooks`);
}
