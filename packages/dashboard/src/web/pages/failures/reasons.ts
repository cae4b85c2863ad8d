/** Explains a failure with the table of outcomes. */
import type { AccessRecord } from '@flotilla/shared/api';
import { isOutcomeName, type OutcomeDefinition, OUTCOMES } from '@flotilla/shared/outcomes';

const UNKNOWN = {
  meaning: 'The proxy or a filter rejected the request.',
  advice: 'Look up the reason in the reference or the plug-in.',
};

export function explanationOf({ outcome }: AccessRecord): Pick<OutcomeDefinition, 'meaning' | 'advice'> {
  return isOutcomeName(outcome) ? OUTCOMES[outcome] : UNKNOWN;
}
