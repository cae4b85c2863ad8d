/** What happens to the nodes. Visitors go only to those that are in service, and must notice nothing. */
import { rmSync } from 'node:fs';
import type { ClusterNode } from '../harness/cluster.ts';
import { pass } from './clock.ts';
import type { Company } from './company.ts';
import type { NODE_STEPS } from './story.ts';

const DOWN_MS = 6_000;
const DRAIN_OPTIONS = ['--propagation', '1s', '--deadline', '5s'];

type Play = (company: Company, node: ClusterNode) => Promise<unknown>;

export const restart: Play = (company, node) =>
  company.without([node], async () => {
    await node.process.end('SIGTERM');
    node.process.start();
  });

/** Gives a stopped node an empty disk, and adds it through another one. */
export async function rejoin(node: ClusterNode, member: ClusterNode): Promise<void> {
  rmSync(node.directory, { recursive: true });
  await node.joinThrough(member);
  node.process.start();
}

export const NODE_PLAYS: Readonly<Record<keyof typeof NODE_STEPS, Play>> = {
  async restart(company, node) {
    await company.must('may-stop', node.id, '--timeout', '60s');
    await restart(company, node);
  },

  kill: (company, node) =>
    company.without([node], async () => {
      await node.process.end('SIGKILL');
      await pass(DOWN_MS);
      node.process.start();
    }),

  replace: (company, node) =>
    company.without([node], async () => {
      await node.process.end('SIGKILL');
      const leader = await company.cluster.leader();
      await pass(DOWN_MS);
      await company.must('members remove', node.id);
      await rejoin(node, leader);
    }),

  transfer: (company) => company.without([], () => company.must('transfer')),

  drain: (company, node) =>
    company.without([node], async () => {
      await company.must('drain', node.id, '--wait', ...DRAIN_OPTIONS);
      await company.must('undrain', node.id);
    }),

  async 'restart all'(company) {
    for (const node of company.cluster.nodes)
      await company.without([node], () => company.must('rolling-restart', '--nodes', node.id, ...DRAIN_OPTIONS));
  },
};
