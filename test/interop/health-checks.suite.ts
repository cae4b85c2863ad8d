/** Runs the health check presets against Redis, PostgreSQL, MariaDB and Exim, and a Redis failover through a node. */
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, readFileSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { probeOnce } from '@flotilla/controlplane/testing';
import type { BackendHealth } from '@flotilla/shared';
import { CERTIFICATE_ONE, freePorts, waitFor } from '@flotilla/shared/testing';
import { Edge } from './edge.ts';
import { ExternalServer, has, postgresPrograms, run, Scratch } from './tools.ts';

const scratch = new Scratch();
const { directory } = scratch;
// Some of the servers switch to a user of their own.
chmodSync(directory, 0o777);
afterAll(() => scratch.remove());
const cert = scratch.file('cert.pem', CERTIFICATE_ONE.certPem);
const key = scratch.file('key.pem', CERTIFICATE_ONE.keyPem);

async function start(program: string, args: (port: number) => readonly string[]) {
  const [port = 0] = await freePorts(1);
  const server = await ExternalServer.start(program, args(port), [port]);
  onTestFinished(() => server.end());
  return { port, server };
}

async function output(program: string, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await run(program, args);
  expect(code, stdout + stderr).toBe(0);
  return stdout.trim();
}

const becomes = (result: string, port: number, health: object) =>
  waitFor(result, async () => {
    expect(await probeOnce(port, health)).toContain(result);
    return true;
  });

describe.skipIf(!has('redis-server'))('Redis', () => {
  const startRedis = async (...args: string[]): Promise<number> => {
    const common = ['--bind', '127.0.0.1', '--save', '', '--dir', directory, '--repl-diskless-sync-delay', '0'];
    const own = (port: number) => ['--port', `${port}`, '--dbfilename', `${port}.rdb`];
    return (await start('redis-server', (port) => [...common, ...own(port), ...args])).port;
  };
  const redis = (port: number, ...args: string[]) => output('redis-cli', '-p', `${port}`, ...args);
  const [MASTER, REPLICA] = [
    { protocol: 'redis', role: 'master' },
    { protocol: 'redis', role: 'replica' },
  ];

  it('authenticates to Redis with a password and a user, and never shows the password', async () => {
    const password = 'with "space" ü';
    const port = await startRedis('--requirepass', password, '--user', 'probe', 'on', '>other', '+ping');
    const withoutAuth = await startRedis('--rename-command', 'AUTH', '');
    const check = (value: string, health = {}, at = port) =>
      probeOnce(at, { protocol: 'redis', passwordSecret: 'redis', ...health }, { secret: () => value });
    expect(await probeOnce(port, { protocol: 'redis' })).toBe('down: PING: "-NOAUTH Authentication required."');
    expect(await check(password, MASTER)).toBe('up: master');
    expect(await check('wrong')).toMatch(/^down: AUTH: "-WRONGPASS /);
    expect(await check('other', { user: 'probe' })).toBe('up: PONG');
    expect(await check('other', { user: 'probe', ...MASTER })).toMatch(/^down: INFO: "-NOPERM /);
    expect(await check('long'.repeat(50), {}, withoutAuth)).toBe('down: AUTH: "-ERR unknown command"');
  });

  it('fails the Redis check while the server loads its data', async () => {
    const slowly = ['--key-load-delay', '20000', '--loading-process-events-interval-bytes', '1024'];
    const port = await startRedis('--enable-debug-command', 'yes', '--rdbcompression', 'no', ...slowly);
    await redis(port, 'debug', 'populate', '5000', 'key', '1024');
    const reloaded = redis(port, 'debug', 'reload');
    await becomes('down: PING: "-LOADING ', port, { protocol: 'redis' });
    await redis(port, 'config', 'set', 'key-load-delay', '0');
    await reloaded;
    expect(await probeOnce(port, { protocol: 'redis' })).toBe('up: PONG');
  });

  it('sends Redis traffic to the new master after a failover, and fails a replica without a link', async () => {
    const first = await startRedis();
    const second = await startRedis('--replicaof', '127.0.0.1', `${first}`);
    await becomes('up: replica', second, REPLICA);
    expect(await probeOnce(first, REPLICA)).toBe('down: role is "master", expected replica');
    const health = { ...MASTER, intervalMs: 500, unhealthyAfter: 4 };
    await using edge = await Edge.start({
      listeners: { redis: { protocol: 'tcp' } },
      pools: { redis: { ports: [first, second], pool: { health } } },
    });
    const proxy = edge.port('redis');
    const writesTo = async (port: number, verdicts: string[]): Promise<void> => {
      await waitFor(`the verdicts ${verdicts.join()}`, async () => {
        const { items } = (await edge.node.call('GET', '/v1/health')).body as { items: { verdict: string }[] };
        return items.map(({ verdict }) => verdict).join() === verdicts.join();
      });
      await waitFor('the proxy to apply them', async () =>
        (await redis(proxy, 'config', 'get', 'port')).endsWith(`${port}`),
      );
      for (let count = 0; count < 4; count++) expect(await redis(proxy, 'incr', 'count')).toMatch(/^\d+$/);
    };
    await writesTo(first, ['up', 'down']);
    // Both servers keep running, so only their roles can move the traffic.
    await redis(first, 'failover');
    await writesTo(second, ['down', 'up']);
    expect(await redis(second, 'get', 'count')).toBe('8');
    await becomes('up: replica', first, REPLICA);
    await redis(second, 'shutdown', 'now');
    await becomes('down: replica, but the link to its master is "down"', first, REPLICA);
    expect(await probeOnce(first, { protocol: 'redis' })).toBe('up: PONG');
  });

  it('keeps the sessions of a full Redis master with TLS until another server is promoted', async () => {
    const [master = 0, replica = 0] = await freePorts(2);
    const tls = ['--tls-cert-file', cert, '--tls-key-file', key, '--tls-auth-clients', 'no'];
    const masterAdmin = await startRedis(...tls, '--tls-port', `${master}`);
    const replicaAdmin = await startRedis(
      ...tls,
      '--tls-port',
      `${replica}`,
      '--replicaof',
      '127.0.0.1',
      `${masterAdmin}`,
    );
    const health = { ...MASTER, intervalMs: 500, tlsOptions: { verify: false } };
    await using edge = await Edge.start({
      listeners: { redis: { protocol: 'tcp' } },
      pools: { redis: { ports: [master, replica], pool: { health, closeWhenDown: true } } },
    });
    const shows = (expected: string) =>
      waitFor(expected, async () => {
        const { items } = (await edge.node.call('GET', '/v1/health')).body as { items: BackendHealth[] };
        return items.map(({ verdict, failure }) => failure ?? verdict).join() === expected;
      });
    await shows('up,other-role');
    await waitFor('the proxy to apply them', async () =>
      (await redis(edge.port('redis'), '--tls', '--insecure', 'role')).startsWith('master'),
    );
    const session = connectTls({ host: '127.0.0.1', port: edge.port('redis'), rejectUnauthorized: false });
    onTestFinished(() => void session.destroy());
    let replies = '';
    session.on('error', () => undefined).on('data', (data) => (replies += String(data)));
    session.write('CONFIG SET maxclients 1\r\n');
    await shows('busy,other-role');
    // The proxy looks for down backends periodically, so the session must outlast several rounds.
    session.write('BLPOP nothing 2\r\n');
    await waitFor('the reply', () => replies.endsWith('*-1\r\n') || session.destroyed);
    expect(replies).toBe('+OK\r\n*-1\r\n');
    await redis(replicaAdmin, 'replicaof', 'no', 'one');
    await shows('other-role,up');
    await waitFor('the session to be closed', () => session.destroyed);
  });
});

const postgres = postgresPrograms();

describe.skipIf(postgres === null || !has('setpriv'))('PostgreSQL', () => {
  it('checks PostgreSQL without log entries, and fails while it shuts down or starts up', async () => {
    // PostgreSQL refuses to run as root.
    const user = process.getuid?.() === 0 ? ['--reuid=postgres', '--regid=postgres', '--clear-groups'] : [];
    const data = `${directory}/postgres`;
    await output('setpriv', ...user, `${postgres}/initdb`, '-A', 'trust', '-U', 'postgres', '-N', '-D', data);
    await output('setpriv', ...user, 'install', '-m', '600', key, `${data}/server.key`);
    const rules = ['host all postgres all trust', 'host all scram all scram-sha-256', 'hostssl all tls all md5'];
    writeFileSync(`${data}/pg_hba.conf`, `${rules.join('\n')}\n`);
    const settings = ['listen_addresses=127.0.0.1', 'unix_socket_directories=', 'fsync=off', 'hot_standby=off'];
    const options = [...settings, 'ssl=on', `ssl_cert_file=${cert}`].flatMap((setting) => ['-c', setting]);
    const startServer = () =>
      start('setpriv', (port) => [...user, `${postgres}/postgres`, '-D', data, '-p', `${port}`, ...options]);
    const { port, server } = await startServer();
    const health = { protocol: 'postgresql' };
    await waitFor('the start', () => server.output.includes('ready to accept connections'));
    await becomes('up', port, health);

    const before = server.output.length;
    for (const fields of [{}, { user: 'scram' }, { tlsOptions: {} }, { user: 'tls', tlsOptions: {} }])
      expect(await probeOnce(port, { ...health, ...fields })).toBe('up: accepting connections');
    expect(await probeOnce(port, { ...health, database: 'missing' })).toMatch(/^up: .* 3D000 "database "missing"/);
    await waitFor('the log entry', () => server.output.includes('"missing"'));
    expect(server.output.slice(before).trim().split('\n')).toHaveLength(1);

    // SIGTERM waits for open sessions.
    const session = connect(port, '127.0.0.1');
    onTestFinished(() => void session.destroy());
    session.write('\0\0\0\x17\0\x03\0\0user\0postgres\0\0');
    await once(session, 'data');
    const ended = server.end();
    await becomes('down: error 57P03 "the database system is shutting down"', port, health);
    session.destroy();
    await ended;

    scratch.file('postgres/standby.signal', '');
    const standby = await startServer();
    expect(await probeOnce(standby.port, health)).toMatch(/^down: error 57P03 "the database system is (start|not acc)/);
  });
});

const NAMESPACE = ['--map-root-user', '--mount'];

describe.skipIf(!has('mariadbd') || spawnSync('unshare', [...NAMESPACE, 'true']).status !== 0)('MariaDB', () => {
  /** MariaDB never blocks 127.0.0.1, so checks must come from another address. */
  async function relayTo(port: number): Promise<number> {
    const relay = createServer({ allowHalfOpen: true }, (client) => {
      const server = connect({ port, host: '127.0.0.1', localAddress: '127.0.0.2' });
      for (const socket of [client, server]) socket.on('error', () => undefined);
      client.pipe(server).pipe(client);
    });
    await once(relay.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void relay.close());
    return (relay.address() as AddressInfo).port;
  }

  it('checks MariaDB without being blocked, unlike a TCP check, and fails on an error greeting', async () => {
    const common = [
      '--no-defaults',
      `--datadir=${directory}/mariadb`,
      '--skip-innodb',
      '--default-storage-engine=Aria',
    ];
    await output(
      'mariadb-install-db',
      ...common,
      '--skip-test-db',
      '--skip-name-resolve',
      '--auth-root-authentication-method=normal',
    );
    // Errors count only for addresses whose name lookup completes. A private hosts file avoids DNS.
    const hosts = scratch.file('hosts', '127.0.0.1 localhost\n127.0.0.2 balancer\n');
    const socket = `--socket=${directory}/mariadb.sock`;
    const { port, server } = await start('unshare', (at) => [
      ...[...NAMESPACE, 'sh', '-ec', 'mount --bind "$0" /etc/hosts; exec "$@"', hosts, 'mariadbd', ...common, socket],
      ...['--user=root', '--bind-address=127.0.0.1', `--port=${at}`, '--max-connect-errors=2'],
      ...[`--ssl-cert=${cert}`, `--ssl-key=${key}`],
    ]);
    const sql = (text: string) => output('mariadb', '--no-defaults', socket, '-u', 'root', '-Ne', text);
    await waitFor('the start', () => server.output.includes('ready for connections'));
    const relay = await relayTo(port);
    const health = { protocol: 'mysql' };
    const repeatedly = async (fields: object, result: string): Promise<void> => {
      for (let count = 0; count < 5; count++)
        expect(await probeOnce(relay, { ...health, ...fields })).toContain(result);
    };
    await repeatedly({}, `down: error 1130 "Host 'balancer' is not allowed`);
    await sql("create user app identified by 'secret'; create user quiet; create user tls require ssl; flush hosts");
    await repeatedly({}, `up: error 1045 "Access denied for user 'flotilla'@'balancer'`);
    await repeatedly({ user: 'app' }, 'up: error 1045');
    await repeatedly({ user: 'tls' }, 'up: error 1045');
    await sql('set global require_secure_transport = on');
    await repeatedly({}, 'up: error ');
    await sql('set global require_secure_transport = off');

    await repeatedly({ user: 'quiet' }, 'up: logged in');
    await repeatedly({ user: 'tls', tlsOptions: {} }, 'up: logged in');
    expect(await sql("show global status like 'Aborted_clients'")).toBe('Aborted_clients\t0');

    await waitFor('TCP checks to get the address blocked', async () => {
      await probeOnce(relay, { protocol: 'tcp', steps: [{ expect: 'MariaDB' }] });
      return (await probeOnce(relay, health)).startsWith('down: error 1129 "Host ');
    });
  });
});

describe.skipIf(!has('exim4'))('Exim', () => {
  it('checks Exim with a multi-line greeting, ends with QUIT, and fails if it rejects the session', async () => {
    const configuration = (port: number) => `
primary_hostname = mail.example
local_interfaces = 127.0.0.1.${port}
spool_directory = ${directory}/spool
log_file_path = ${directory}/exim-%s.log
pid_file_path = ${directory}/exim.pid
keep_environment =
tls_advertise_hosts =
log_selector = +smtp_connection
smtp_banner = mail.example ESMTP\\nsecond line\\nthird line
acl_smtp_connect = \${if exists{${directory}/closed}{deny}{accept}}
acl_smtp_helo = \${if eq{$sender_helo_name}{spam.example}{deny}{accept}}
acl_smtp_quit = accept logwrite = QUIT from $sender_helo_name
`;
    const { port } = await start('exim4', (at) => ['-C', scratch.file('exim.conf', configuration(at)), '-bdf']);
    const health = { protocol: 'smtp' };
    expect(await probeOnce(port, health)).toBe('up: EHLO accepted');
    expect(await probeOnce(port, { ...health, host: 'lb.example' })).toBe('up: EHLO accepted');
    const log = () => readFileSync(`${directory}/exim-main.log`, 'utf8');
    await waitFor('both QUITs', () =>
      ['[127.0.0.1]', 'lb.example'].every((name) => log().includes(`QUIT from ${name}`)),
    );
    expect(await probeOnce(port, { ...health, host: 'spam.example' })).toMatch(/^down: EHLO: "550 /);
    scratch.file('closed', '');
    expect(await probeOnce(port, health)).toMatch(/^down: greeting: "55\d /);
  });
});
