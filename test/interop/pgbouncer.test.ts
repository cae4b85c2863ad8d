/** Runs the check of a PostgreSQL role through PgBouncer, which completes logins without its server. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { probeCode, probeKind } from '@flotilla/controlplane/testing';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { AS_POSTGRES, createPostgres, startPostgres } from './postgres.ts';
import { ExternalServer, has, postgresPrograms, run, Scratch } from './tools.ts';

it.skipIf(postgresPrograms() === null || !['pgbouncer', 'psql', 'setpriv'].every(has))(
  'finds the current role of a server behind PgBouncer, and counts a pooler without a server as busy',
  async () => {
    await using resources = new AsyncDisposableStack();
    const scratch = resources.adopt(new Scratch(), (each) => each.remove());
    const [serverPort = 0, port = 0] = await freePorts(2);
    const data = await createPostgres(scratch);
    const startServer = async () =>
      resources.adopt(await startPostgres(data, serverPort), (each) => each.end('SIGINT'));
    const primary = await startServer();
    const settings = [
      '[databases]',
      `postgres = host=127.0.0.1 port=${serverPort} pool_size=1`,
      '[pgbouncer]',
      'listen_addr = 127.0.0.1',
      `listen_port = ${port}`,
      'unix_socket_dir =',
      'auth_type = trust',
      `auth_file = ${scratch.file('users', '"postgres" ""\n')}`,
      'server_login_retry = 0.2',
    ];
    const command = [...AS_POSTGRES, 'pgbouncer', scratch.file('pgbouncer.ini', `${settings.join('\n')}\n`)];
    const pooler = resources.adopt(await ExternalServer.start('setpriv', command, [port]), (each) =>
      each.end('SIGQUIT'),
    );
    const check = (timeoutMs = 30_000) => probeKind(port, { protocol: 'postgresql', role: 'primary', timeoutMs });
    const becomes = (result: RegExp) =>
      waitFor(`the result ${result.source}`, async () => {
        expect(await check(500)).toMatch(result);
        return true;
      });

    for (let count = 0; count < 3; count++) expect(await check()).toBe('up: primary');
    expect(pooler.output.match(/new connection to server/g)).toHaveLength(1);

    // This session occupies the only connection to the server.
    const session = connect(port, '127.0.0.1');
    onTestFinished(() => void session.destroy());
    session.write('\0\0\0\x17\0\x03\0\0user\0postgres\0\0');
    await once(session, 'data');
    session.write('Q\0\0\0\x0aBEGIN\0');
    await once(session, 'data');
    await becomes(/^busy: logged in, but the query for the role got no result$/);
    const codeFor = (role: string) => probeCode(port, { protocol: 'postgresql', role, timeoutMs: 2_000 });
    expect(await Promise.all(['primary', 'standby'].map(codeFor))).toEqual(['SERVER_FULL', 'NO_SERVER']);
    session.destroy();
    await becomes(/^up: primary$/);

    await primary.end('SIGINT');
    await becomes(/^busy: /);
    scratch.file('primary/standby.signal', '');
    await startServer();
    await becomes(/^other-role: role is standby, expected primary$/);
    await run('psql', [`postgres://postgres@127.0.0.1:${serverPort}`, '-c', 'select pg_promote(false)']);
    await becomes(/^up: primary$/);
  },
);
