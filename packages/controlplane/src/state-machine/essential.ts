/**
 * Selects the commands that a leader still accepts when its disk is nearly full: those that move traffic away from a
 * failure. Only the leader evaluates this, before it appends, so the selection needs no feature level.
 */
import type { CommandType } from '../state/commands.ts';
import { decodeCommand } from './codec.ts';

/** A rejected command is retried many times, and decoding a larger one each time would delay heartbeats. */
const ESSENTIAL_MAX_BYTES = 1024 * 1024;

type Family<T> = T extends `${infer Prefix}.${string}` ? Prefix : T;

/** By the part of the type before the dot. The compiler demands a decision for each new family. */
const IS_ESSENTIAL: Readonly<Record<Family<CommandType>, boolean>> = {
  // Leases, drains and verdicts expire with ticks.
  tick: true,
  cluster: true,
  features: true,
  lease: true,
  steerer: true,
  observe: true,
  outlier: true,
  discovery: true,
  provider: true,
  guard: true,
  // A deployment must be able to record that it has taken a broken server out.
  deployment: true,
  block: true,
  // A page that must not be public has to go at once, and the table of purges is bounded.
  cache: true,
  drain: true,
  site: true,
  member: true,
  fence: true,
  'join-token': true,
  token: true,
  credentials: true,
  acme: false,
  backend: false,
  commit: false,
  config: false,
  app: false,
  pins: false,
  resource: false,
  rotation: false,
  owner: false,
  tickets: false,
};

export function isEssentialCommand(bytes: Uint8Array): boolean {
  if (bytes.length > ESSENTIAL_MAX_BYTES) return false;
  const decoded = decodeCommand(bytes);
  if (!decoded.ok) return false;
  const { command } = decoded;
  // Setting the state drains a backend or puts it back into service.
  if (command.type === 'backend.set') return command.state !== undefined;
  // A shift starts a change, whereas the other commands of a guard complete or undo one.
  if (command.type === 'guard.shift') return false;
  return IS_ESSENTIAL[command.type.split('.')[0] as Family<CommandType>];
}
