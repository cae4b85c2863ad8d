/** Runs the manual of the release before the last with its own command. It has a file of its own, so that it runs beside the other three. */
import { RELEASED_LEVELS } from '@flotilla/shared';
import { testReleasedManual } from './released-manual.ts';

testReleasedManual(RELEASED_LEVELS.at(-2)!, 'released');
