/** Blocked clients: the limits, and the table that the threads of a node share. */
export * from './block-table.ts';
export * from './limits.ts';
