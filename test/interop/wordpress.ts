/**
 * Runs Debian's WordPress with MariaDB, PHP-FPM and nginx, and Varnish in front of it. WordPress calls its makers' servers, so
 * each program has a network namespace without any route, and they communicate over Unix sockets.
 */
import { spawnSync } from 'node:child_process';
import { chmodSync, existsSync, mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { waitFor } from '@flotilla/shared/testing';
import { ExternalServer, has, run, Scratch } from './tools.ts';

export const BLOG_HOST = 'blog.test';
const ROOT = '/usr/share/wordpress';
const NAMESPACES = ['--net', '--mount'];

const findFpm = (): string | undefined => readdirSync('/usr/sbin').find((name) => name.startsWith('php-fpm'));

export function canRunWordPress(): boolean {
  const isPossible =
    existsSync(ROOT) && findFpm() !== undefined && spawnSync('unshare', [...NAMESPACES, 'true']).status === 0;
  if (!isPossible) console.log('WordPress, PHP-FPM or root is missing: skipping the tests that need them');
  return isPossible && ['mariadbd', 'nginx', 'varnishd'].every(has);
}

const wordPressConfig = (directory: string): string => `<?php
define('DB_HOST', 'localhost:${directory}/database.sock');
define('DB_USER', 'root');
define('DB_PASSWORD', '');
define('WP_HOME', 'http://${BLOG_HOST}');
define('WP_SITEURL', 'http://${BLOG_HOST}');
define('WP_HTTP_BLOCK_EXTERNAL', true);
define('DISABLE_WP_CRON', true);
`;

const fpmConfig = (directory: string): string => `[global]
daemonize = no
error_log = ${directory}/php.log
[www]
listen = ${directory}/php.sock
listen.mode = 0666
user = www-data
group = www-data
pm = static
pm.max_children = 2
php_admin_value[sendmail_path] = /bin/true
`;

/** Like many sites, this one gives all pages a lifetime, also those of editors. */
const nginxConfig = (directory: string): string => `daemon off;
pid ${directory}/nginx.pid;
error_log ${directory}/nginx.log;
user www-data;
events {}
http {
  access_log off;
  ${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path ${directory}/${name};`).join(' ')}
  server {
    listen unix:${directory}/web.sock;
    root ${ROOT};
    include /etc/nginx/fastcgi_params;
    fastcgi_param SCRIPT_FILENAME $document_root$fastcgi_script_name;
    fastcgi_index index.php;
    location = / { expires 10m; fastcgi_pass unix:${directory}/php.sock; }
    location / { fastcgi_pass unix:${directory}/php.sock; }
  }
}
`;

export class WordPress {
  readonly #scratch = new Scratch();
  readonly #servers = new Map<string, ExternalServer>();

  socketOf(name: 'database' | 'php' | 'web' | 'varnish'): string {
    return join(this.#scratch.directory, `${name}.sock`);
  }

  /** The database stays empty until the installer is requested. */
  async start(): Promise<void> {
    const scratch = this.#scratch;
    const { directory } = scratch;
    // The workers of nginx and PHP-FPM run as another user.
    chmodSync(directory, 0o777);
    for (const name of ['etc', 'data/wordpress']) mkdirSync(join(directory, name), { recursive: true });
    scratch.file('etc/config-default.php', wordPressConfig(directory));
    await this.startDatabase();
    await this.#start('php', [
      ...['sh', '-ec', 'mount --bind "$0" /etc/wordpress; exec "$@"', `${directory}/etc`],
      ...[findFpm() ?? '', '-F', '-y', scratch.file('fpm.conf', fpmConfig(directory))],
    ]);
    await this.#start('web', ['nginx', '-p', directory, '-c', scratch.file('nginx.conf', nginxConfig(directory))]);
    await this.#start('varnish', [
      ...['varnishd', '-F', '-j', 'none', '-T', 'none', '-n', `${directory}/varnish`, '-s', 'malloc,16m'],
      ...['-a', this.socketOf('varnish'), '-b', this.socketOf('web'), '-p', 'thread_pool_min=10'],
    ]);
  }

  async #start(name: Parameters<WordPress['socketOf']>[0], command: readonly string[]): Promise<void> {
    const server = await ExternalServer.start('unshare', [...NAMESPACES, ...command], []);
    this.#servers.set(name, server);
    await waitFor(`the socket of ${name}`, () => existsSync(this.socketOf(name))).catch((cause: unknown) => {
      throw new Error(`${name} did not start: ${server.output}`, { cause });
    });
  }

  async sql(statement: string): Promise<void> {
    const socket = `--socket=${this.socketOf('database')}`;
    const { code, stderr } = await run('mariadb', ['--no-defaults', socket, 'wordpress', '-e', statement]);
    if (code !== 0) throw new Error(stderr);
  }

  startDatabase(): Promise<void> {
    return this.#start('database', [
      ...[
        'mariadbd',
        '--no-defaults',
        '--user=root',
        `--datadir=${this.#scratch.directory}/data`,
        '--skip-grant-tables',
      ],
      ...[
        '--skip-networking',
        `--socket=${this.socketOf('database')}`,
        '--skip-innodb',
        '--default-storage-engine=Aria',
      ],
    ]);
  }

  async stopDatabase(): Promise<void> {
    await this.#servers.get('database')?.end();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const server of [...this.#servers.values()].reverse()) await server.end();
    this.#scratch.remove();
  }
}
