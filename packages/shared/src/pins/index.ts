/** The table of sticky sessions in shared memory. */
export * from './layout.ts';
export { PIN_RECORD_BYTES } from './pin-capture.ts';
export * from './pin-reader.ts';
export * from './pin-writer.ts';
export * from './learning.ts';
