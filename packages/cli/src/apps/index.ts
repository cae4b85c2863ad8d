/** Commands for apps. What needs the schemas, which are slow to load, is imported on demand. */
export { findApp, findAppBackend, findAppIfAny, findAppName, remarkIfAppName } from './find.ts';
export { appFields, appsCommand, listApps, showApp } from './inspect.ts';
export { appArgument, appOption, type ApplyOptions, type RollbackOptions, takeOverOption } from './options.ts';
export { dryRunApps } from './requests.ts';

export const loadApplyApps = () => import('./apply.ts');
export const loadCheckApps = () => import('./check.ts');
export const loadOperateApp = () => import('./operate.ts');
