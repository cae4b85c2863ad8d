/** Commands for apps. What needs the schemas, which are slow to load, is imported on demand. */
export type { AppApplyOptions } from './apply.ts';
export type { DecisionOptions } from './decisions.ts';
export { findApp, findAppIfAny, remarkIfAppName, usesPool } from './find.ts';
export { appFields, listApps, registerApps, showApp } from './inspect.ts';
export { appArgument, appOption, takeOverOption } from './options.ts';

export const loadApplyApps = () => import('./apply.ts');
export const loadCheckApps = () => import('./check.ts');
export const loadOperateApp = () => import('./operate.ts');
