/**
 * Converts between YAML and JSON. Large documents are converted one at a time in a worker thread with a memory limit,
 * so that they never block Raft.
 */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { FlotillaError } from '@flotilla/shared';
import { parseYaml, YamlSizeError, yamlText } from '@flotilla/shared/yaml';
import { ownMemoryBytes } from '../host/size-limit.ts';
import {
  BODY_CONTAINERS_MAX_COUNT,
  YAML_HEAP_BASE_MB,
  YAML_HEAP_MEMORY_RATIO,
  YAML_HEAP_RATIO,
  YAML_INLINE_MAX_CHARS,
  YAML_JOBS_MAX_COUNT,
} from '../limits.ts';
import type { YamlJob, YamlResult } from './yaml-thread.ts';

const THREAD = new URL('yaml-thread.ts', import.meta.url);
const MEGABYTE = 1_048_576;
let last: Promise<unknown> = Promise.resolve();
let jobsCount = 0;

/** Rejects with BAD_REQUEST, TOO_LARGE or OVERLOADED. */
export async function yamlToJson(text: string, maxChars?: number): Promise<string> {
  const isQuick = text.length <= YAML_INLINE_MAX_CHARS && !/[\s[{,]&\w/.test(text);
  if (isQuick) return JSON.stringify(parseYaml(text) ?? null);
  if (hasTooManyContainers(text))
    throw new FlotillaError('TOO_LARGE', `the body has more than ${BODY_CONTAINERS_MAX_COUNT} lists and maps`);
  return enqueue({ to: 'json', text, maxChars });
}

/**
 * A cheap estimate that rejects the worst inputs before they exhaust the worker's memory. Valid documents stay far
 * below the limit.
 */
function hasTooManyContainers(text: string): boolean {
  let count = 0;
  for (const opening of ['{', '[', '- '])
    for (let at = text.indexOf(opening); at >= 0; at = text.indexOf(opening, at + 1))
      if (++count > BODY_CONTAINERS_MAX_COUNT) return true;
  return false;
}

export async function toYaml(value: object): Promise<string> {
  const text = JSON.stringify(value);
  return text.length <= YAML_INLINE_MAX_CHARS ? yamlText(value) : enqueue({ to: 'yaml', text });
}

function enqueue(job: YamlJob): Promise<string> {
  if (jobsCount >= YAML_JOBS_MAX_COUNT)
    throw new FlotillaError('OVERLOADED', 'too many large YAML documents are waiting');
  jobsCount++;
  const result = last.then(() => run(job)).finally(() => jobsCount--);
  last = result.catch(() => undefined);
  return result;
}

async function run(job: YamlJob): Promise<string> {
  const neededMb = YAML_HEAP_BASE_MB + (job.text.length / MEGABYTE) * YAML_HEAP_RATIO;
  const maxOldGenerationSizeMb = Math.min(neededMb, (ownMemoryBytes() / MEGABYTE) * YAML_HEAP_MEMORY_RATIO);
  const thread = new Worker(THREAD, { name: 'yaml', workerData: job, resourceLimits: { maxOldGenerationSizeMb } });
  thread.unref();
  const [result] = (await once(thread, 'message').catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ERR_WORKER_OUT_OF_MEMORY') throw error;
    throw new FlotillaError('TOO_LARGE', 'the YAML has too many values for its size', { hint: 'Send it as JSON.' });
  })) as [YamlResult];
  if ('text' in result) return result.text;
  throw result.tooLargeAt === undefined
    ? new FlotillaError('BAD_REQUEST', result.error)
    : new YamlSizeError(result.tooLargeAt);
}
