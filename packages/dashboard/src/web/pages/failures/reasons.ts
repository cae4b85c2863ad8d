/** Explains a failure with the table of outcomes. */
import type { AccessRecord } from '@flotilla/shared/api';
import { isOutcomeName, type OutcomeDefinition, OUTCOMES } from '@flotilla/shared/outcomes';

const UNKNOWN = {
  meaning: 'The proxy or a filter rejected the request.',
  advice: 'Look up the reason in the reference or the plug-in.',
};

/** Nodes of older versions report no outcome, and keep only responses with a status of 500 or more. */
export function outcomeNameOf({ outcome, reason, backend = '' }: AccessRecord): string {
  return outcome ?? (reason || (backend === '' ? 'configured-error' : 'server-error'));
}

export function explanationOf(access: AccessRecord): Pick<OutcomeDefinition, 'meaning' | 'advice'> {
  const name = outcomeNameOf(access);
  return isOutcomeName(name) ? OUTCOMES[name] : UNKNOWN;
}
