/** `flotilla upgrade`: holds the feature level so that nodes can return to the previous version, and ends that hold. */
import { Argument, type Command, InvalidArgumentError } from 'commander';
import {
  type ApiResponse,
  EXIT,
  HOLDABLE_VERSIONS,
  RELEASED_LEVELS,
  releaseOf,
  upgradeHoldLease,
} from '@flotilla/shared';
import { CliCommand } from '../../cli-command.ts';
import { CliError } from '../../cli-error.ts';
import { type ApiClient, explainOn, nullOn } from '../../client/index.ts';
import { apiCommand, confirmOnTerminal } from '../../command-base/index.ts';
import { FLOTILLA } from '../../invocation.ts';
import { FAILOVER } from '../../limits.ts';
import { remark, showDone } from '../../output/index.ts';
import { isHeld } from './held-lock.ts';

type Upgrade = ApiResponse<'GET /v1/upgrade'>;

/** A node waits up to 10 s for the other members. */
const CALL = { repeatAfterMs: 20_000, skipsNotFound: true };
const VERSIONS = [...HOLDABLE_VERSIONS.keys()];
const HOLD_EXAMPLE = `upgrade hold ${RELEASED_LEVELS.at(-1)?.version}`;

export function upgradeCommand(): Command {
  const hold = apiCommand('hold', 'Keep the feature level, so that nodes can return to a version')
    .addArgument(new Argument('<version>', 'the version before the upgrade').choices(VERSIONS).argParser(parseVersion))
    .run(async ({ client, format }, version: string) => {
      const upgrade = (await requestHold(client, version)) ?? (await holdThroughOlderNode(client, version));
      const text = `held at feature level ${upgrade.featureLevel}: nodes can return to ${version} until you run ${FLOTILLA} upgrade finish`;
      showDone(format, text, upgrade);
    })
    .examples(HOLD_EXAMPLE);
  const finish = apiCommand('finish', 'End the hold and enable the new features; this cannot be undone')
    .option('-y, --yes', 'do not ask for confirmation')
    .run(async ({ client, format }, options: { yes?: boolean }) => {
      await confirmOnTerminal('Nodes cannot return to the previous version afterwards. Finish the upgrade?', options);
      const tooOld = 'the upgrade cannot be finished: the node runs 0.5.0 or earlier';
      const { body: upgrade } = await client
        .call('POST /v1/upgrade/finish', CALL)
        .catch(explainOn('NOT_FOUND', tooOld));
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

async function requestHold(client: ApiClient, version: string): Promise<Upgrade | undefined> {
  return (await client.call('POST /v1/upgrade/hold', { ...CALL, body: { version } }).catch(nullOn('NOT_FOUND')))?.body;
}

/** Version 0.5.0 knows no holds, but it stores the lease, which every upgraded node reads before it announces itself. */
async function holdThroughOlderNode(client: ApiClient, version: string): Promise<Upgrade> {
  const { items: members } = await client.get('GET /v1/members', FAILOVER);
  const featureLevel = Math.min(...members.map((member) => member.featureLevel));
  const oldest = members.filter((member) => member.featureLevel === featureLevel && !member.version.includes('held'));
  const obstacles = oldest.map((member) => `${member.id} runs ${member.version}`);
  if (featureLevel !== HOLDABLE_VERSIONS.get(version))
    throw new CliError(EXIT.failure, `cannot hold an upgrade from ${version}: ${obstacles.join(', ')}`);
  const { name, ...body } = upgradeHoldLease(featureLevel);
  const call = { params: { name }, ...FAILOVER };
  await client.call('POST /v1/leases/:name', { ...call, body }).catch(async (error: unknown) => {
    if (!isHeld(error)) throw error;
    const lease = (await client.get('GET /v1/leases', FAILOVER)).items.find((item) => item.name === name);
    if (lease === undefined) throw error;
    await client.call('PUT /v1/leases/:name', { ...call, body: { token: lease.token } });
  });
  // The last node may have been upgraded meanwhile. If an older one still responds, the lease has come in time.
  const confirmed = await requestHold(client, version);
  if (confirmed !== undefined) return confirmed;
  if (members.every((member) => !member.alive || oldest.includes(member)))
    remark(
      `warning: this hold expires unless a node is upgraded within an hour. For a later upgrade, set FLOTILLA_HOLD_UPGRADE=${version} on the nodes`,
    );
  return { featureLevel, supportedLevel: featureLevel, heldFor: version, obstacles };
}
