/** The options that `init` and `join` have in common. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import { PORT_MAX } from '@flotilla/shared';
import { API_PORT } from '../client/index.ts';
import { numberBetween } from '../command-base/index.ts';

export const RAFT_PORT = 7500;
export const JOIN_TOKEN_TTL_MS = 3_600_000;

export interface SetupOptions {
  readonly nodeId?: string;
  readonly advertise?: string;
  readonly apiPort?: number;
  readonly raftPort?: number;
  readonly dir?: string;
  readonly start: boolean;
}

export interface InitOptions extends SetupOptions {
  readonly clusterName?: string;
  readonly newCluster?: boolean;
  readonly repairCa?: boolean;
}

export interface JoinOptions extends SetupOptions {
  readonly token: string;
  readonly wait?: number;
  readonly witness?: boolean;
}

export function withSetupOptions<C extends Command>(command: C): C {
  const port = numberBetween(1, PORT_MAX);
  return command
    .option('--node-id <id>', 'name of this node (default: the host name)', validName)
    .option('--advertise <address>', 'IP address or interface at which the other nodes reach this one')
    .option('--api-port <port>', `port of the API (default: ${API_PORT})`, port)
    .option('--raft-port <port>', `port for replication (default: ${RAFT_PORT})`, port)
    .addOption(
      new Option(
        '--dir <dir>',
        'directory for settings and keys (default: /etc/flotilla as root or with the package, else ~/.config/flotilla)',
      ).env('FLOTILLA_DIR'),
    )
    .option('--no-start', 'do not start the service');
}

export function validName(text: string): string {
  if (/^[a-z0-9][a-z0-9-]{0,62}$/.test(text)) return text;
  throw new InvalidArgumentError('must be at most 63 lower-case letters, digits and hyphens');
}
