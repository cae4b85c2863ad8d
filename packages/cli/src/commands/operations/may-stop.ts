/** `flotilla may-stop`: the check for scripts that restart a node, such as those for Debian and Compose. */
import type { Command } from 'commander';
import { EXIT } from '@flotilla/shared';
import { CliError } from '../../cli-error.ts';
import { type ApiClient, ApiError, LOCAL_READ, mayStop, stopText } from '../../client/index.ts';
import { apiCommand, apiContext, duration, findConfiguredNode } from '../../command-base/index.ts';
import { showDone } from '../../output/index.ts';

export function mayStopCommand(): Command {
  return apiCommand('may-stop', 'Check whether the service survives without a node')
    .argument('[node]', 'node id (default: the node that responds)')
    .option('--timeout <time>', 'how long to wait until the node may stop (default: 0s)', duration())
    .option('--reserve', 'refuse other checks with this option for 10 s, so that the node can begin to stop')
    .action(async (node: string | undefined, options: { timeout?: number; reserve?: boolean }, command: Command) => {
      const { client, format } = apiContext(command, findConfiguredNode);
      try {
        const id = await memberId(client, node);
        const decision = await mayStop(client, id, options.timeout ?? 0, options.reserve);
        showDone(format, stopText(id, decision), { id, ...decision });
        if (!decision.mayStop) process.exitCode = EXIT.failure;
      } catch (error) {
        // Scripts must be able to distinguish a refusal from a check that did not take place.
        if (!(error instanceof ApiError)) throw error;
        throw new CliError(EXIT.unavailable, `cannot check whether the node may stop: ${error.message}`);
      }
    })
    .addHelpText(
      'after',
      `
Exits with 0 if the node may stop, with 1 if it must not, and with 69 if the check is not possible.`,
    )
    .examples('may-stop n2', 'may-stop --reserve --timeout 5m && reboot');
}

/** A mistyped name must not be reported as a node that may stop. */
async function memberId(client: ApiClient, name: string | undefined): Promise<string> {
  if (name === undefined) return (await client.get('GET /v1/status')).node.id;
  const { items } = await client.get('GET /v1/members', { query: LOCAL_READ });
  if (!items.some(({ id }) => id === name)) throw new CliError(EXIT.usage, `${name} is not a member`);
  return name;
}
