/** The state that nodes exchange during cluster formation, and its encoding. */
import { ByteReader, FormatError } from '../codec/bytes.ts';
import type { ByteWriter } from '../codec/bytes.ts';
import { readConf, writeConf } from '../codec/meta.ts';
import { readPacked, writePacked } from '../codec/packed.ts';
import type { ConfState, ReplicaId } from '../core/types.ts';
import type { Clock } from '../driver/ports.ts';
import type { Connection } from './connection.ts';
import { FrameType } from './framing.ts';
import { Feature } from './identity.ts';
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

const LIST_MAX_COUNT = 1024;

function sendFormation(connection: Connection, { view, ...state }: FormationState): void {
  const isPacked = (connection.features & Feature.packed) !== 0;
  connection.send(FrameType.formation, (writer) => {
    if (isPacked) writePacked(writer, { ...state, names: [...view.keys()], replicas: [...view.values()] });
    else writeFormation(writer, { ...state, view });
  });
}

function writeFormation(writer: ByteWriter, state: FormationState): void {
  writer.text(state.replica);
  writer.text(state.clusterId);
  writeConf(writer, state.initialConf);
  writer.texts(state.members);
  writer.texts([...state.view.keys()]);
  writer.texts([...state.view.values()]);
}

function readFormation(payload: Buffer): FormationState {
  const { names, replicas, ...state } = readPackedFormation(payload) ?? readFixedFormation(payload);
  if (names.length !== replicas.length) throw new FormatError('names and replicas differ in number');
  return { ...state, view: new Map(names.map((name, i) => [name, replicas[i] ?? ''])) };
}

type WireFormation = Omit<FormationState, 'view'> & Readonly<Record<'names' | 'replicas', readonly string[]>>;

function readPackedFormation(payload: Buffer): WireFormation | null {
  const fields = readPacked(payload);
  if (fields === null) return null;
  return {
    replica: fields.text('replica'),
    clusterId: fields.text('clusterId'),
    initialConf: fields.conf('initialConf'),
    members: fields.texts('members'),
    names: fields.texts('names'),
    replicas: fields.texts('replicas'),
  };
}

function readFixedFormation(payload: Buffer): WireFormation {
  const reader = new ByteReader(payload);
  const replica = reader.text();
  const clusterId = reader.text();
  const initialConf = readConf(reader);
  const members = reader.texts(LIST_MAX_COUNT);
  const names = reader.texts(LIST_MAX_COUNT);
  const replicas = reader.texts(LIST_MAX_COUNT);
  reader.finish();
  return { replica, clusterId, initialConf, members, names, replicas };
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
