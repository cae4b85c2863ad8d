/** Collects the whole public interface of a version, grouped by kind. */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { clusterFacts } from './cluster-facts.ts';
import type { ClusterFacts } from './cluster-facts.ts';
import type { Direction } from './compare.ts';
import type { Facts } from './facts.ts';
import type { ObservedResponse } from './response-schemas.ts';

const CODE_FACTS = fileURLToPath(new URL('./code-facts.ts', import.meta.url));
const OUTPUT_MAX_BYTES = 16 * 1024 * 1024;

type CodeFacts = Record<
  'commands' | 'settings' | 'codes' | 'library' | 'plugin' | 'kubernetes' | 'helm' | 'docker',
  Facts
>;
export type PublicInterface = ClusterFacts & CodeFacts;

/** Whether each group is an input or an output of Flotilla. */
export const DIRECTIONS: Readonly<Record<keyof PublicInterface, Direction>> = {
  requests: 'input',
  answers: 'output',
  events: 'output',
  metrics: 'output',
  'access-log': 'output',
  commands: 'input',
  settings: 'input',
  codes: 'output',
  library: 'output',
  plugin: 'input',
  kubernetes: 'output',
  helm: 'input',
  docker: 'output',
};

export async function collectInterface(clone: string, observed: ObservedResponse[] = []): Promise<PublicInterface> {
  const args = [CODE_FACTS, clone];
  const { stdout } = await promisify(execFile)(process.execPath, args, { maxBuffer: OUTPUT_MAX_BYTES });
  return { ...(JSON.parse(stdout) as CodeFacts), ...(await clusterFacts(clone, observed)) };
}
