/** Everything that a version offers to programs, in lists by kind. */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { clusterFacts } from './cluster-facts.ts';
import type { ClusterFacts } from './cluster-facts.ts';
import type { Direction } from './compare.ts';
import type { Facts } from './facts.ts';

const CODE_FACTS = fileURLToPath(new URL('./code-facts.ts', import.meta.url));
const OUTPUT_MAX_BYTES = 16 * 1024 * 1024;

type CodeFacts = Record<'commands' | 'settings' | 'codes' | 'library', Facts>;
export type Offered = ClusterFacts & CodeFacts;

/** Each list, and who gives what is in it. */
export const DIRECTIONS: Readonly<Record<keyof Offered, Direction>> = {
  requests: 'taken',
  answers: 'given',
  events: 'given',
  metrics: 'given',
  'access-log': 'given',
  commands: 'taken',
  settings: 'taken',
  codes: 'given',
  library: 'given',
};

export async function offered(clone: string): Promise<Offered> {
  const args = [CODE_FACTS, clone];
  const { stdout } = await promisify(execFile)(process.execPath, args, { maxBuffer: OUTPUT_MAX_BYTES });
  return { ...(JSON.parse(stdout) as CodeFacts), ...(await clusterFacts(clone)) };
}
