/** The log commands of steering. Their schemas and handlers are listed in `index.ts`. */
import type { Envelope } from '../../../state/commands.ts';
import type { SteeringAgentRow } from './tables.ts';

export interface AgentReport extends Omit<SteeringAgentRow, 'sinceMs' | 'lacking'> {
  readonly lackingCount?: number;
}

/** Reports which addresses a node can hold. The node proposes it again after each change. */
export interface AgentReportCommand extends Envelope, AgentReport {
  readonly type: 'steerer.report';
  readonly id: string;
}

/** Reports that a session has removed its addresses from the interfaces and will accept no more. */
export interface AgentLeaveCommand extends Envelope, Pick<SteeringAgentRow, 'session'> {
  readonly type: 'steerer.leave';
  readonly id: string;
}

export type SteeringFeatureCommand = AgentReportCommand | AgentLeaveCommand;

declare module '../../../state/commands.ts' {
  interface CommandsByFeature {
    readonly steering: SteeringFeatureCommand;
  }
}
