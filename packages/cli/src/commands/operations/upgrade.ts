/** `flotilla upgrade`: holds the feature level so that nodes can return to the previous version, and ends that hold. */
import { Argument, type Command, InvalidArgumentError } from 'commander';
import { HOLDABLE_VERSIONS, RELEASED_LEVELS, releaseOf } from '@flotilla/shared';
import { CliCommand } from '../../cli-command.ts';
import { apiCommand, confirmOnTerminal } from '../../command-base/index.ts';
import { FLOTILLA } from '../../invocation.ts';
import { showDone } from '../../output/index.ts';

/** A node waits up to 10 s for the other members. */
const CALL = { repeatAfterMs: 20_000 };
const VERSIONS = [...HOLDABLE_VERSIONS.keys()];
const HOLD_EXAMPLE = `upgrade hold ${RELEASED_LEVELS.at(-1)?.version}`;

export function upgradeCommand(): Command {
  const hold = apiCommand('hold', 'Keep the feature level, so that nodes can return to a version')
    .addArgument(new Argument('<version>', 'the version before the upgrade').choices(VERSIONS).argParser(parseVersion))
    .run(async ({ client, format }, version: string) => {
      const { body: upgrade } = await client.call('POST /v1/upgrade/hold', { ...CALL, body: { version } });
      const text = `held at feature level ${upgrade.featureLevel}: nodes can return to ${version} until you run ${FLOTILLA} upgrade finish`;
      showDone(format, text, upgrade);
    })
    .examples(HOLD_EXAMPLE);
  const finish = apiCommand('finish', 'End the hold and enable the new features; this cannot be undone')
    .option('-y, --yes', 'do not ask for confirmation')
    .run(async ({ client, format }, options: { yes?: boolean }) => {
      await confirmOnTerminal('Nodes cannot return to the previous version afterwards. Finish the upgrade?', options);
      const { body: upgrade } = await client.call('POST /v1/upgrade/finish', CALL);
      const text = `finished: the cluster has feature level ${upgrade.featureLevel}`;
      showDone(format, text, upgrade);
    })
    .examples('upgrade finish');
  return new CliCommand('upgrade', 'Hold an upgrade so that it can be undone, or finish it')
    .addCommand(hold)
    .addCommand(finish)
    .examples(HOLD_EXAMPLE, 'upgrade finish');
}

/** Also accepts a version as `members` prints it. */
function parseVersion(text: string): string {
  const version = releaseOf(text);
  if (!VERSIONS.includes(version)) throw new InvalidArgumentError(`Allowed choices are ${VERSIONS.join(', ')}.`);
  return version;
}
