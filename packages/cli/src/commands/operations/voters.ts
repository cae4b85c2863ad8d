/** `flotilla voters`: sets how many members vote. */
import { Argument, type Command } from 'commander';
import { apiCommand } from '../../command-base/index.ts';
import { showWritten, whenWritten } from '../../guards/index.ts';

export function votersCommand(): Command {
  return apiCommand('voters', 'Set how many nodes vote; the leader chooses them')
    .addArgument(new Argument('<count>', 'stored as settings.voters').choices(['3', '5', '7', '9']))
    .run(async (context, count: string) => {
      const { client } = context;
      const { body: config, revision } = await client.call('GET /v1/config');
      const body = { ...config, settings: { ...config.settings, voters: Number(count) } };
      const writing = client.call('PUT /v1/config', { body, ifMatch: revision ?? '0' });
      const written = await whenWritten(client, writing, Number(revision));
      await showWritten(context, `revision ${written.revision}: up to ${count} nodes will vote`, written, {});
    })
    .examples('voters 5');
}
