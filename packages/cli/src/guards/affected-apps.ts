/** Shows the apps that a write changes without naming them, and obtains the decision about them. */
import { type AffectedApp, oneLine } from '@flotilla/shared';
import { confirmBesidePipe } from '../command-base/index.ts';
import { colors, remark } from '../output/index.ts';
import type { GuardOptions } from './options.ts';

const SHOWN_MAX_COUNT = 20;

export interface Affecting {
  readonly affectedApps?: readonly AffectedApp[];
}

export function remarkAffected({ affectedApps = [] }: Affecting): void {
  for (const { name, effects, needsDecision } of affectedApps.slice(0, SHOWN_MAX_COUNT)) {
    const heading = `This changes app ${name}${needsDecision ? ', which needs a decision' : ''}:`;
    remark(colors.yellow([heading, ...effects.map(oneLine)].join('\n  ')));
  }
  if (affectedApps.length > SHOWN_MAX_COUNT) remark(`It changes ${affectedApps.length - SHOWN_MAX_COUNT} more apps.`);
}

/** Returns the value of `changeApps` once the user has confirmed a preview that showed these apps. */
export function confirmedApps({ affectedApps = [] }: Affecting, { changeApps }: GuardOptions): string | undefined {
  if (!affectedApps.some(({ needsDecision }) => needsDecision)) return changeApps;
  return affectedApps.length > SHOWN_MAX_COUNT ? '*' : affectedApps.map(({ name }) => name).join(',');
}

/** For a write that needs no decision, but may still surprise. Scripts are not asked, and learn of the apps afterwards. */
export async function confirmAffected(preview: () => Promise<Affecting>, options: { yes?: boolean }): Promise<void> {
  if (options.yes === true || !process.stderr.isTTY) return;
  const previewed = await preview();
  // The write itself is refused with the remedy if it needs a decision.
  const { affectedApps = [] } = previewed;
  if (affectedApps.length === 0 || affectedApps.some(({ needsDecision }) => needsDecision)) return;
  remarkAffected(previewed);
  await confirmBesidePipe('Continue?');
}
