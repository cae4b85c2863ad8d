/** The requirement of the tests that load rules into the kernel. */
import { skipUnlessRuns } from '@flotilla/shared/testing';
import type { TestContext } from 'vitest';

export function skipWithoutNftables(context: TestContext): void {
  skipUnlessRuns(context, 'root and nftables', ['unshare', '-n', 'nft', 'list', 'ruleset']);
}
