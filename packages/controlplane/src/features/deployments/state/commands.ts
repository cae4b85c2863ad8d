/** The log commands with which `flotilla deploy` keeps its record. The record of a shift follows from its guard. */
import { closed, type Given, id, oneOf, since } from '@flotilla/shared/schema';
import Type, { type Static } from 'typebox';
import { countField, textField } from '../../../state/command-schema.ts';
import type { Envelope } from '../../../state/commands.ts';

const POOLS_MAX_COUNT = 1_000;
const REASON_MAX_CHARS = 500;

const reason = Type.String({ maxLength: REASON_MAX_CHARS });

/** The API accepts the same fields as the commands. */
export const StartSchema = closed({
  pool: id('The pool that is deployed.'),
  pools: Type.Optional(Type.Array(id('A pool that shares a server with it.'), { maxItems: POOLS_MAX_COUNT })),
  lock: Type.Optional(closed({ name: textField, token: countField })),
  /** Records a shift that its probes have stopped before its first step. */
  refusedShift: Type.Optional(closed({ from: id('The pool that keeps the traffic.'), reason })),
});
export const EndSchema = closed({
  status: oneOf(['deployed', 'rejected', 'unfinished']),
  reason,
  servedPaths: since(12, Type.Optional(reason)),
});
export const BackendSchema = closed({
  deployment: Type.Optional(countField),
  release: Type.Optional(oneOf(['previous', 'new', 'rejected'])),
  pages: Type.Optional(reason),
  hold: Type.Optional(
    Type.Union([
      closed({
        enabledSince: Type.Number({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER }),
        wasDraining: Type.Boolean(),
        isUntouched: Type.Boolean(),
        failed: Type.String({ maxLength: 32 }),
      }),
      Type.Null(),
    ]),
  ),
});

export interface DeploymentStart extends Envelope, Given<Static<typeof StartSchema>> {
  readonly type: 'deployment.start';
}

export interface DeploymentEnd extends Envelope, Given<Static<typeof EndSchema>> {
  readonly type: 'deployment.end';
  readonly id: number;
}

/** Changes the given fields of a backend's record. Without `deployment`, it changes only a record that exists. */
export interface DeploymentBackend extends Envelope, Given<Static<typeof BackendSchema>> {
  readonly type: 'deployment.backend';
  readonly pool: string;
  readonly backend: string;
}

/** A rollback has returned the traffic of a finished shift to its previous pool. */
export interface DeploymentRevert extends Envelope {
  readonly type: 'deployment.revert';
  readonly id: number;
}

/** An operator has repaired by hand what the deployments of a pool have left. */
export interface DeploymentForget extends Envelope {
  readonly type: 'deployment.forget';
  readonly pool: string;
}

export type DeploymentsCommand =
  | DeploymentStart
  | DeploymentEnd
  | DeploymentBackend
  | DeploymentRevert
  | DeploymentForget;

declare module '../../../state/commands.ts' {
  interface CommandsByFeature {
    readonly deployments: DeploymentsCommand;
  }
}
