/** PostgreSQL and Redis over raw streams, through a node as through HAProxy: bulk in both directions, many sessions, and sessions that end in the middle. */
import { execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync, readdirSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { freePorts } from '@flotilla/shared/testing';
import { Beside, TCP_WAYS } from './beside.ts';
import type { Way } from './beside.ts';
import { ForeignServer, has, run, Scratch } from './tools.ts';

const POSTGRES = '/usr/lib/postgresql';

/** Debian keeps servers of each version apart; the newest is last. */
function postgresPrograms(): string | null {
  try {
    const version = readdirSync(POSTGRES).at(-1);
    return version === undefined ? null : `${POSTGRES}/${version}/bin`;
  } catch {
    console.log(`no ${POSTGRES} here: what it would show is left out`);
    return null;
  }
}

async function shell(script: string, env: Readonly<Record<string, string>>): Promise<string> {
  const { code, stdout, stderr } = await run('bash', ['-ec', script], '', env);
  expect(code, stdout + stderr).toBe(0);
  return stdout;
}

const programs = postgresPrograms();

describe.skipIf(programs === null || !has('psql') || !has('setpriv'))('PostgreSQL', () => {
  const scratch = new Scratch();
  const { directory } = scratch;
  let server: ForeignServer;
  let beside: Beside;

  beforeAll(async () => {
    // It refuses to run as root.
    const user = process.getuid?.() === 0 ? ['--reuid=postgres', '--regid=postgres', '--clear-groups'] : [];
    chmodSync(directory, 0o777);
    const data = `${directory}/data`;
    mkdirSync(data);
    if (user.length > 0) execFileSync('chown', ['postgres', data]);
    const create = [...user, `${programs}/initdb`, '-A', 'trust', '-U', 'postgres', '-N', '-D', data];
    execFileSync('setpriv', create, { cwd: directory, stdio: 'ignore' });
    const [port = 0] = await freePorts(1);
    const settings = ['listen_addresses=127.0.0.1', `unix_socket_directories=${directory}`, 'fsync=off'];
    const args = [
      ...user,
      `${programs}/postgres`,
      '-D',
      data,
      '-p',
      `${port}`,
      ...settings.flatMap((one) => ['-c', one]),
    ];
    server = await ForeignServer.start('setpriv', args, [port]);
    beside = await Beside.start(scratch, { sql: { port, protocol: 'tcp' } });
  });
  afterAll(async () => {
    await beside?.[Symbol.asyncDispose]();
    await server?.end();
    scratch.remove();
  });

  const sql = (way: Way, script: string): Promise<string> =>
    shell(script, { PGHOST: '127.0.0.1', PGUSER: 'postgres', PGPORT: String(beside.port('sql', way)) });

  it.concurrent.each(TCP_WAYS)(
    '$by: rows by the hundred thousand, one of 20 MB, and many short sessions',
    async (way) => {
      const table = `of_${way.by}`;
      const copy = `seq 200000 | psql -qAt -c 'create table ${table}(i int)' -c '\\copy ${table} from stdin' -c 'select sum(i) from ${table}'`;
      expect(await sql(way, copy)).toBe('20000100000\n');
      expect(await sql(way, `psql -Atc "select repeat('x', 20000000)" | wc -c`)).toBe('20000001\n');
      expect(await sql(way, 'for i in {1..20}; do psql -Atc "select $i" & done | sort -n | tail -1; wait')).toBe(
        '20\n',
      );
    },
  );

  it.concurrent.each(TCP_WAYS)(
    '$by: news for who listens, a query that is cancelled, one whose client is killed',
    async (way) => {
      expect(await sql(way, `psql -Atc 'listen a' -c "notify a, 'ahoy'"`)).toContain('payload "ahoy"');
      // psql cancels by a second connection.
      const cancelled = `PGAPPNAME=cancel-${way.by} psql -Atc "select pg_sleep(100)" 2>&1 & client=$!
sleeping="select count(*) from pg_stat_activity where application_name='cancel-${way.by}' and wait_event='PgSleep'"
until [ "$(psql -Atc "$sleeping")" = 1 ]; do sleep 0.05; done
kill -INT $client; wait $client || true`;
      expect(await sql(way, cancelled)).toContain('canceling statement due to user request');
      const killed = `psql -qAtc "set application_name='${way.by}'" -c 'begin' -c 'select 1' -c '\\! kill -9 $PPID' || true
until [ "$(psql -Atc "select count(*) from pg_stat_activity where application_name='${way.by}'")" = 0 ]; do sleep 0.05; done`;
      await sql(way, killed);
    },
  );
});

describe.skipIf(!has('redis-server'))('Redis', () => {
  const scratch = new Scratch();
  let server: ForeignServer;
  let beside: Beside;
  let port = 0;

  beforeAll(async () => {
    [port = 0] = await freePorts(1);
    const args = ['--port', `${port}`, '--bind', '127.0.0.1', '--save', '', '--dir', scratch.directory];
    server = await ForeignServer.start('redis-server', args, [port]);
    beside = await Beside.start(scratch, { redis: { port, protocol: 'tcp' } });
  });
  afterAll(async () => {
    await beside?.[Symbol.asyncDispose]();
    await server?.end();
    scratch.remove();
  });

  const redis = (way: Way, script: string): Promise<string> =>
    shell(`redis() { redis-cli -p ${beside.port('redis', way)} "$@"; }; ${script}`, { NAME: way.by });

  it.concurrent.each(TCP_WAYS)('$by: a long pipeline, a value of 20 MB, news for who subscribed', async (way) => {
    const pipeline = 'for i in {1..20000}; do echo "INCR $NAME"; done | redis --pipe | tail -1; redis get $NAME';
    expect(await redis(way, pipeline)).toBe('errors: 0, replies: 20000\n20000\n');
    const large = 'head -c 20000000 /dev/zero | tr "\\0" x | redis -x set $NAME-large; redis get $NAME-large | wc -c';
    expect(await redis(way, large)).toBe('OK\n20000001\n');
    const news = `redis subscribe $NAME | head -6 | tail -1 &
until [ "$(redis publish $NAME ahoy)" = 1 ]; do :; done; redis publish $NAME again >/dev/null; wait`;
    expect(await redis(way, news)).toBe('ahoy\n');
  });

  it.concurrent.each(TCP_WAYS)('$by: who is killed while it waits is gone for the server too', async (way) => {
    // The cases run concurrently, so each identifies its client by a database number of its own.
    const database = TCP_WAYS.indexOf(way) + 1;
    const killed = `redis-cli -p ${beside.port('redis', way)} -n ${database} blpop never-$NAME 0 & waiting=$!
blocked() { redis client list | grep -q ' db=${database} .* cmd=blpop'; }
until blocked; do sleep 0.05; done; kill -9 $waiting; while blocked; do sleep 0.05; done`;
    await redis(way, killed);
  });
});
