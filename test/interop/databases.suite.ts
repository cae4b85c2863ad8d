/**
 * Runs PostgreSQL and Redis over TCP through a node and through HAProxy: bulk transfers in both directions, many
 * sessions, and aborted sessions.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { freePorts } from '@flotilla/shared/testing';
import { createPostgres, startPostgres } from './postgres.ts';
import { ProxyPair, TCP_VARIANTS } from './proxy-pair.ts';
import type { Variant } from './proxy-pair.ts';
import { ExternalServer, has, postgresPrograms, run, Scratch } from './tools.ts';

async function shell(script: string, env: Readonly<Record<string, string>>): Promise<string> {
  const { code, stdout, stderr } = await run('bash', ['-ec', script], '', env);
  expect(code, stdout + stderr).toBe(0);
  return stdout;
}

const programs = postgresPrograms();

describe.skipIf(programs === null || !has('psql') || !has('setpriv') || !has('haproxy'))('PostgreSQL', () => {
  const scratch = new Scratch();
  let server: ExternalServer;
  let proxies: ProxyPair;

  beforeAll(async () => {
    const [port = 0] = await freePorts(1);
    server = await startPostgres(await createPostgres(scratch), port);
    proxies = await ProxyPair.start(scratch, { sql: { port, protocol: 'tcp' } });
  });
  afterAll(async () => {
    await proxies?.[Symbol.asyncDispose]();
    await server?.end();
    scratch.remove();
  });

  const sql = (variant: Variant, script: string): Promise<string> =>
    shell(script, { PGHOST: '127.0.0.1', PGUSER: 'postgres', PGPORT: String(proxies.port('sql', variant)) });

  it.concurrent.each(TCP_VARIANTS)(
    '$by: PostgreSQL copies 200,000 rows, returns a 20 MB row and serves many short sessions',
    async (variant) => {
      const table = `of_${variant.by}`;
      const copy = `seq 200000 | psql -qAt -c 'create table ${table}(i int)' -c '\\copy ${table} from stdin' -c 'select sum(i) from ${table}'`;
      expect(await sql(variant, copy)).toBe('20000100000\n');
      expect(await sql(variant, `psql -Atc "select repeat('x', 20000000)" | wc -c`)).toBe('20000001\n');
      expect(await sql(variant, 'for i in {1..20}; do psql -Atc "select $i" & done | sort -n | tail -1; wait')).toBe(
        '20\n',
      );
    },
  );

  it.concurrent.each(TCP_VARIANTS)(
    '$by: PostgreSQL delivers a notification, cancels a query and notices a killed client',
    async (variant) => {
      expect(await sql(variant, `psql -Atc 'listen a' -c "notify a, 'ahoy'"`)).toContain('payload "ahoy"');
      // psql sends the cancel request on a second connection.
      const cancelled = `PGAPPNAME=cancel-${variant.by} psql -Atc "select pg_sleep(100)" 2>&1 & client=$!
sleeping="select count(*) from pg_stat_activity where application_name='cancel-${variant.by}' and wait_event='PgSleep'"
until [ "$(psql -Atc "$sleeping")" = 1 ]; do sleep 0.05; done
kill -INT $client; wait $client || true`;
      expect(await sql(variant, cancelled)).toContain('canceling statement due to user request');
      const killed = `psql -qAtc "set application_name='${variant.by}'" -c 'begin' -c 'select 1' -c '\\! kill -9 $PPID' || true
until [ "$(psql -Atc "select count(*) from pg_stat_activity where application_name='${variant.by}'")" = 0 ]; do sleep 0.05; done`;
      await sql(variant, killed);
    },
  );
});

describe.skipIf(!has('redis-server') || !has('haproxy'))('Redis', () => {
  const scratch = new Scratch();
  let server: ExternalServer;
  let proxies: ProxyPair;
  let port = 0;

  beforeAll(async () => {
    [port = 0] = await freePorts(1);
    const args = ['--port', `${port}`, '--bind', '127.0.0.1', '--save', '', '--dir', scratch.directory];
    server = await ExternalServer.start('redis-server', args, [port]);
    proxies = await ProxyPair.start(scratch, { redis: { port, protocol: 'tcp' } });
  });
  afterAll(async () => {
    await proxies?.[Symbol.asyncDispose]();
    await server?.end();
    scratch.remove();
  });

  const redis = (variant: Variant, script: string): Promise<string> =>
    shell(`redis() { redis-cli -p ${proxies.port('redis', variant)} "$@"; }; ${script}`, { NAME: variant.by });

  it.concurrent.each(TCP_VARIANTS)(
    '$by: Redis handles a long pipeline, a 20 MB value and a subscription',
    async (variant) => {
      const pipeline = 'for i in {1..20000}; do echo "INCR $NAME"; done | redis --pipe | tail -1; redis get $NAME';
      expect(await redis(variant, pipeline)).toBe('errors: 0, replies: 20000\n20000\n');
      const large = 'head -c 20000000 /dev/zero | tr "\\0" x | redis -x set $NAME-large; redis get $NAME-large | wc -c';
      expect(await redis(variant, large)).toBe('OK\n20000001\n');
      // The subscriber exits when it writes a message after `head` has exited.
      const pubSub = `redis subscribe $NAME | head -6 | tail -1 &
until [ "$(redis publish $NAME ahoy)" = 1 ]; do sleep 0.05; done
while [ "$(redis publish $NAME again)" = 1 ]; do sleep 0.05; done; wait`;
      expect(await redis(variant, pubSub)).toBe('ahoy\n');
    },
  );

  it.concurrent.each(TCP_VARIANTS)(
    '$by: Redis sees the connection close when a blocked client is killed',
    async (variant) => {
      // The cases run concurrently, so each identifies its client by a database number of its own.
      const database = TCP_VARIANTS.indexOf(variant) + 1;
      const killed = `redis-cli -p ${proxies.port('redis', variant)} -n ${database} blpop never-$NAME 0 & waiting=$!
blocked() { redis client list | grep -q ' db=${database} .* cmd=blpop'; }
until blocked; do sleep 0.05; done; kill -9 $waiting; while blocked; do sleep 0.05; done`;
      await redis(variant, killed);
    },
  );
});
