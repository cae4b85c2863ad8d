/** Creates and starts PostgreSQL servers. Their user `postgres` needs no password. */
import { execFile } from 'node:child_process';
import { chmodSync } from 'node:fs';
import { promisify } from 'node:util';
import { waitFor } from '@flotilla/shared/testing';
import { ExternalServer, postgresPrograms, type Scratch } from './tools.ts';

/** The options of `setpriv` for PostgreSQL and PgBouncer, which refuse to run as root. */
export const AS_POSTGRES = process.getuid?.() === 0 ? ['--reuid=postgres', '--regid=postgres', '--clear-groups'] : [];

const unprivileged = (program: string): string[] => [...AS_POSTGRES, `${postgresPrograms()}/${program}`];

/** Returns a new data directory: that of a primary, or of a standby for the server on `primaryPort`. */
export async function createPostgres({ directory }: Scratch, primaryPort?: number): Promise<string> {
  chmodSync(directory, 0o777);
  const data = `${directory}/${primaryPort === undefined ? 'primary' : 'standby'}`;
  const create =
    primaryPort === undefined
      ? [...unprivileged('initdb'), '-A', 'trust']
      : [...unprivileged('pg_basebackup'), '-R', '-c', 'fast', '-h', '127.0.0.1', '-p', `${primaryPort}`];
  // This takes seconds, in which backends that run in the test's own process must still respond to health checks.
  await promisify(execFile)('setpriv', [...create, '-U', 'postgres', '-N', '-D', data], { cwd: directory });
  return data;
}

export async function startPostgres(data: string, port: number): Promise<ExternalServer> {
  const settings = ['--listen_addresses=127.0.0.1', '--unix_socket_directories=', '--fsync=off', `--port=${port}`];
  const server = await ExternalServer.start('setpriv', [...unprivileged('postgres'), '-D', data, ...settings], [port]);
  // The port is open earlier, while PostgreSQL still rejects sessions.
  await waitFor('the start', () => server.output.includes('ready to accept'));
  return server;
}
