/** Converts between the path in an error, such as `pools[0].name`, and its steps. */
import type { Step } from './positions.ts';

const STEP = /\[(\d+)\]|\[("(?:[^"\\\p{Cc}]|\\["\\bfnrt]|\\u[\da-f]{4})*")\]|([^.[]+)/gu;

export function stepsOf(path: string): Step[] {
  return Array.from(path.matchAll(STEP), ([, index, quoted, name = '']) => {
    if (index !== undefined) return Number(index);
    return quoted === undefined ? name : (JSON.parse(quoted) as string);
  });
}

export function pathOf(steps: readonly Step[]): string {
  const isName = (step: Step): boolean => typeof step === 'string' && /^[\w$-]+$/.test(step);
  return steps
    .map((step) => (isName(step) ? `.${step}` : `[${JSON.stringify(step)}]`))
    .join('')
    .replace(/^\./, '');
}
