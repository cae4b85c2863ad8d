/** An upgrade in place loads new threads into the supervisor that started the process, which can be of any release. */
import { FLOOR } from '@flotilla/shared';
import type { ControlThreadData } from './control-thread-data.ts';

/** Returns why this version cannot run under the supervisor that sent the data, or null if it can. */
export function oldSupervisorError({ supervisorLevel, settings }: ControlThreadData): string | null {
  // The supervisor of 0.9.0 reports no level. It is recognized by the newest of its settings.
  const isSupported =
    supervisorLevel === undefined
      ? FLOOR.version === '0.9.0' && 'acmeDnsHook' in settings
      : supervisorLevel >= FLOOR.level;
  if (isSupported) return null;
  return (
    `this process was started by a version before ${FLOOR.version}, so this version cannot be loaded into it. ` +
    'Nothing was changed. Start a new process, for example with: systemctl restart flotilla'
  );
}
