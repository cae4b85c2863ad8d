/** The one table of response counts, which `deploy`, `shift`, guards and problems read. See README.md. */
export * from './classes.ts';
export * from './groups.ts';
export * from './table.ts';
