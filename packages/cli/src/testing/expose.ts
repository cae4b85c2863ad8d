/** The steps of `expose` that need no cluster. */
export { collectTargets } from '../expose/arguments.ts';
export { firstApp } from '../expose/current-app.ts';
export { findLostRule } from '../expose/lost-rules.ts';
export { withOptions } from '../expose/site-app.ts';
