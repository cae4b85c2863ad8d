/** Checks the codes in `mutedProblems`. The state machine cannot, because versions add codes without a feature level. */
import { isObject, PROBLEM_CODES } from '@flotilla/shared';
import type { RejectedValue } from './rejected-value.ts';

const MESSAGE = 'must begin with a code that `flotilla problems` shows';

const hasKnownCode = (entry: string): boolean =>
  PROBLEM_CODES.some((code) => entry === code || entry.startsWith(`${code}:`));

/** Takes a document or its settings. The schema reports what is malformed. */
export function* unknownMutedCodes(value: unknown): Generator<RejectedValue> {
  if (!isObject(value)) return;
  const [settings, prefix] = isObject(value['settings']) ? [value['settings'], 'settings.'] : [value, ''];
  const muted = settings['mutedProblems'];
  if (!Array.isArray(muted)) return;
  for (const [at, text] of muted.entries())
    if (typeof text === 'string' && !hasKnownCode(text))
      yield { path: `${prefix}mutedProblems[${at}]`, message: MESSAGE, text };
}
