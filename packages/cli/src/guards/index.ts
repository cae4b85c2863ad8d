/** Guarded changes: the options of the commands that write, waiting for a guard's result, and the commands of guards. */
export { type Affecting, confirmAffected, confirmedApps, remarkAffected } from './affected-apps.ts';
export { abortCommand, confirmCommand, guardsCommand, shiftCommand } from './commands.ts';
export { awaitVerdict, followGuard, isKept, isRejected, showWritten, whenDeleted, whenWritten } from './follow.ts';
export { type GuardOptions, guardQuery, withGuardOptions } from './options.ts';
