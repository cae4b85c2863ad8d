/** Tests how `nft` is run. */
import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { runNft } from './nft.ts';

it('runs nft again if the SIGTERM of a service manager ends it', async (context) => {
  // The input does not fit into the pipe, so nft cannot finish before the signal.
  const check = () => runNft(['--check', '-f', '-'], { input: '# comment\n'.repeat(100_000) });
  if ((await check()) !== null) context.skip('needs root and nftables');
  const result = check();
  const { stdout: pid } = spawnSync('pgrep', ['--parent', String(process.pid), '--exact', 'nft'], { encoding: 'utf8' });
  process.kill(Number.parseInt(pid, 10), 'SIGTERM');
  expect(await result).toBeNull();
});
