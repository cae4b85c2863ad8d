/** Pure rules for how the routes of a listener hide each other. `runtime/route-findings.ts` derives warnings from them. */
export * from './protection.ts';
export * from './request-set.ts';
