/** Tests that the table of the proxy threads follows a state that is replaced as a whole. */
import { BlockTable, type BlocksUpdate, parseNetwork, sharedClockMs } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import type { NodeServices } from '../../node/feature.ts';
import type { Member } from '../../node/member.ts';
import { TestLog } from '../../state-machine/testing/log.ts';
import { blocks } from './index.ts';

function stateWith(address: string) {
  const log = new TestLog();
  log.join('n1');
  log.run({ type: 'block.add', addresses: [address], ttlMs: 3_600_000, reason: '' });
  return log.state;
}

it('enforces the blocks of a snapshot, and no longer those that it lacks', async () => {
  const [lifted, added] = ['10.0.0.1', '10.0.0.2'];
  const updates: BlocksUpdate[] = [];
  const host = { state: stateWith(lifted) };
  const publisher = { retain: (update: BlocksUpdate) => updates.push(update) };
  const member = { host, tasks: { caughtUp: true }, options: { publisher }, provide: () => undefined };
  const hooks = [blocks({} as NodeServices).attach!(member as unknown as Member)].flat()[0]!;
  onTestFinished(() => hooks.close?.());
  const blockedIn = ({ memory }: BlocksUpdate): string[] =>
    [lifted, added].filter(
      (ip) => new BlockTable(memory!).covering(parseNetwork(ip)!, () => sharedClockMs(performance.now())) >= 0,
    );

  hooks.prepareRouting?.();
  host.state = stateWith(added);
  hooks.onRestore?.();
  await waitFor('a second table', () => updates.length === 2);
  expect(updates.map(blockedIn)).toEqual([[lifted], [added]]);
});
