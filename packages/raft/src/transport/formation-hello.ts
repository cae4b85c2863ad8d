/** The state that nodes exchange during cluster formation, and its encoding. */
import { FormatError } from '../codec/bytes.ts';
import { readPacked, writePacked } from '../codec/packed.ts';
import type { ConfState, ReplicaId } from '../core/types.ts';
import type { Clock } from '../driver/ports.ts';
import type { Connection } from './connection.ts';
import { FrameType } from './framing.ts';
import { FORMATION_HELLO_TIMEOUT_MS } from './limits.ts';

export interface FormationState {
  readonly replica: ReplicaId;
  /** '' if the node does not belong to a cluster yet. */
  readonly clusterId: string;
  /** The initial configuration of the cluster. Empty before formation. */
  readonly initialConf: ConfState;
  /** The members that the node knows. Empty before formation. */
  readonly members: readonly ReplicaId[];
  /** Before formation, the replica that this node last saw for each name, including its own. */
  readonly view: ReadonlyMap<string, ReplicaId>;
}

function sendFormation(connection: Connection, { view, ...state }: FormationState): void {
  const fields = { ...state, names: [...view.keys()], replicas: [...view.values()] };
  connection.send(FrameType.formation, (writer) => writePacked(writer, fields));
}

function readFormation(payload: Buffer): FormationState {
  const fields = readPacked(payload);
  const [names, replicas] = [fields.texts('names'), fields.texts('replicas')];
  if (names.length !== replicas.length) throw new FormatError('names and replicas differ in number');
  return {
    replica: fields.text('replica'),
    clusterId: fields.text('clusterId'),
    initialConf: fields.conf('initialConf'),
    members: fields.texts('members'),
    view: new Map(names.map((name, i) => [name, replicas[i] ?? ''])),
  };
}

/** Sends the local formation state and resolves with the peer's. */
export function requestFormation(connection: Connection, own: FormationState, clock: Clock): Promise<FormationState> {
  return new Promise((resolve, reject) => {
    const timer = clock.setTimer(clock.nowMs() + FORMATION_HELLO_TIMEOUT_MS, () => connection.close('silent'));
    connection.handlers = {
      onFrame: (type, payload) => {
        if (type !== FrameType.formation) throw new FormatError(`frame ${type} while forming`);
        timer.cancel();
        resolve(readFormation(payload));
      },
      onClosed: (cause) => {
        timer.cancel();
        reject(new Error(`connection closed: ${cause}`));
      },
    };
    sendFormation(connection, own);
  });
}

/** Responds to formation requests on this connection. */
export function serveFormation(connection: Connection, state: () => FormationState | null): void {
  connection.handlers = {
    onFrame: (type, payload) => {
      if (type !== FrameType.formation) throw new FormatError(`frame ${type} while forming`);
      readFormation(payload);
      const own = state();
      if (own) sendFormation(connection, own);
    },
    onClosed: () => undefined,
  };
}
