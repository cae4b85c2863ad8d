/** Tests the thread that converts large YAML documents. */
import { readdirSync, readFileSync } from 'node:fs';
import { skipWithout, waitFor } from '@flotilla/shared/testing';
import { NICENESS } from '@flotilla/shared/thread-priority';
import { expect, it } from 'vitest';
import { yamlToJson } from './yaml.ts';

/** Niceness is field 19 of stat, which is the 17th field after the name. */
function yamlThreadNiceness(): number[] {
  const stats = readdirSync('/proc/self/task').map((id) => readFileSync(`/proc/self/task/${id}/stat`, 'utf8'));
  return stats.filter((stat) => stat.includes('(yaml)')).map((stat) => Number(stat.split(') ')[1]!.split(' ')[16]));
}

it('converts a large document at a lower priority than traffic', async (context) => {
  skipWithout(context, 'Linux');
  const text = '- a\n'.repeat(20_000);
  const running = new Set<Promise<unknown>>();
  await waitFor('a thread with low priority', () => {
    // A conversion can end between two polls.
    if (running.size === 0) {
      const conversion: Promise<unknown> = yamlToJson(text).finally(() => running.delete(conversion));
      running.add(conversion);
    }
    return yamlThreadNiceness().some((niceness) => niceness >= NICENESS.longWork);
  });
  expect(JSON.parse(await yamlToJson(text))).toHaveLength(20_000);
});
