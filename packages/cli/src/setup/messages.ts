/** The texts that `init`, `join` and `join-token` have in common. */
import { join } from 'node:path';
import { isStaying, parseHostPort } from '@flotilla/shared';
import { clusterFacts, countVotes, type ListedMember, majorityOf } from '@flotilla/shared/spare';
import { API_PORT } from '../client/index.ts';
import { FLOTILLA } from '../invocation.ts';
import { remark, show } from '../output/index.ts';
import { type Installation, readNodeSettings } from './installation.ts';
import { formatJoinToken, type JoinToken } from './join-token.ts';
import { CREDENTIAL_FILES } from './write-node.ts';

export const shellWord = (text: string): string =>
  /^[\w./:-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;

/** Only the command goes to standard output, so that scripts can capture it. */
export function showJoinCommand(token: JoinToken & { readonly api: string; readonly expiresAt: string }): void {
  remark(`Run this on each further machine until ${token.expiresAt}. Keep it secret: it gives full access.`);
  const address = parseHostPort(token.api);
  const member = shellWord(address?.port === API_PORT ? address.host : token.api);
  show(`${FLOTILLA} join ${member} --token ${formatJoinToken(token)}`);
}

export function remarkOnBackups({ directory, settingsFile }: Installation): void {
  const { backups } = readNodeSettings(settingsFile);
  const advice = backups?.command ? '' : ' Set backupCommand to copy them off this machine.';
  if (backups) remark(`Daily backups go to ${backups.directory}.${advice}`);
  remark(`Keep a copy of ${join(directory, CREDENTIAL_FILES.keyFile)} elsewhere: you need it to restore a backup.`);
}

export const SINGLE_NODE_TEXT = 'One node tolerates no failure, and neither do two. Add two more.';

export function toleranceText(members: readonly ListedMember[]): string {
  const nodesCount = members.length;
  if (nodesCount === 1) return SINGLE_NODE_TEXT;
  if (nodesCount === 2)
    return (
      'Two nodes tolerate no failure: if either is lost, changes are refused and virtual addresses cannot move.\n' +
      'Add a third; a small machine with --witness is enough.'
    );
  const cluster = clusterFacts(members);
  const { totalCount: votersCount, spareCount } = countVotes('stop', [], cluster);
  const downCount = cluster.members.filter(({ condition }) => !isStaying(condition)).length;
  if (downCount > 0) {
    const tolerated = spareCount > 0 ? `the failure of ${spareCount} more` : 'no further failure';
    return (
      `The cluster has ${nodesCount} nodes, of which ${downCount} ${downCount === 1 ? 'is' : 'are'} down. With its current voters, it tolerates ${tolerated}.\n` +
      `Votes may still move to running nodes; check with: ${FLOTILLA} members`
    );
  }
  // A single non-voter is about to vote, or makes no difference, because the wanted number of voters is odd.
  if (nodesCount > 3 && nodesCount - votersCount > 1)
    return `The cluster has ${nodesCount} nodes and tolerates the failure of ${spareCount} of its ${votersCount} voters.`;
  return `The cluster has ${nodesCount} nodes and tolerates the failure of ${nodesCount - majorityOf(nodesCount)}.`;
}
