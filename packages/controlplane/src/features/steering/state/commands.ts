/** The log commands of steering. Their schemas and handlers are listed in `index.ts`. */
import type { Envelope } from '../../../state/commands.ts';
import type { SteererRow } from './tables.ts';

/** Which addresses a node can hold. Repeated where it changes. */
export interface SteererReport extends Envelope, Omit<SteererRow, 'sinceMs'> {
  readonly type: 'steerer.report';
  readonly id: string;
}

/** The addresses of a session are off its interfaces, and it takes no more. */
export interface SteererLeave extends Envelope, Pick<SteererRow, 'session'> {
  readonly type: 'steerer.leave';
  readonly id: string;
}

export type SteeringFeatureCommand = SteererReport | SteererLeave;

declare module '../../../state/commands.ts' {
  interface CommandsByFeature {
    readonly steering: SteeringFeatureCommand;
  }
}
