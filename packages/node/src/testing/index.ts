/** Test helpers for the node process. */
export * from './notify-receiver.ts';
