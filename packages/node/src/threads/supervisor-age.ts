/** An upgrade in place loads new threads into the supervisor that started the process, which can be of any release. */
import { FLOOR } from '@flotilla/shared';
import type { ControlThreadData } from './control-thread-data.ts';

/** Returns why this version cannot run under the supervisor that sent the data, or null if it can. */
export function oldSupervisorError({ supervisorLevel, settings }: ControlThreadData): string | null {
  // Supervisors up to 0.9.0 report no level. Those of 0.8.0 and 0.9.0 have the same code, so both are accepted. They
  // differ from older ones by the setting `acmeDnsHook`.
  const isSupported =
    supervisorLevel === undefined
      ? FLOOR.version === '0.9.0' && 'acmeDnsHook' in settings
      : supervisorLevel >= FLOOR.level;
  if (isSupported) return null;
  return (
    'this process was started by a version that is too old to load this one. Its data is unchanged. ' +
    'Start a new process, for example with: systemctl restart flotilla. ' +
    `If rolling-restart has drained the node, then run: flotilla undrain ${settings.nodeId}`
  );
}
