/**
 * Runs gunicorn with synchronous workers, or PHP-FPM behind its own nginx. For each request, the application reads its
 * slowdown and its error ratio from the file `behavior`. It appends two lines to the file `journal`: the method and
 * the path, and then the milliseconds by which it overslept. On the mixed site, nginx serves assets itself, and passes
 * long polls and WebSockets to a push server, so none of them needs a worker or is affected by the state of PHP.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ASSETS_PREFIX, type Backend, type Behavior, HEALTHY, type Journal, POLLS_PREFIX } from './backend.ts';
import { Http1Client, untilReady } from './clients.ts';
import { SimulatedBackend } from './simulated-backend.ts';
import type { Variant } from './variants.ts';

const PUSH_ADDRESS = '127.0.0.3';
const ASSET_BYTES = 2_048;

export class RealBackend implements Backend {
  readonly port: number;
  readonly #variant: Variant;
  readonly #folder: string;
  readonly #push: SimulatedBackend | null;
  /** Each leads a process group. The first one runs the application. */
  #children: ChildProcess[] = [];
  #hasHung = false;

  constructor(port: number, variant: Variant, parentFolder: string) {
    this.port = port;
    this.#variant = variant;
    this.#folder = join(parentFolder, `backend-${port}`);
    mkdirSync(this.#folder);
    this.#write('journal', '');
    this.#write('asset', 'x'.repeat(ASSET_BYTES));
    this.#push =
      variant.site === 'mixed' ? new SimulatedBackend(port, { ...variant, workers: Infinity }, PUSH_ADDRESS) : null;
    this.behave(HEALTHY);
  }

  async start(): Promise<void> {
    await this.#push?.start();
    const commands = this.#variant.server === 'gunicorn' ? [this.#gunicorn()] : [this.#fpm(), this.#nginx()];
    const env = { ...process.env, PYTHONDONTWRITEBYTECODE: '1' };
    this.#children = commands.map(([program = '', ...args]) =>
      spawn(program, args, { cwd: this.#folder, env, detached: true, stdio: 'ignore' }),
    );
    const client = new Http1Client('127.0.0.1', this.port);
    await untilReady(client, this.#variant.server);
    client.close();
  }

  async kill(): Promise<void> {
    await this.#push?.kill();
    const children = this.#children.splice(0);
    for (const child of children) signalGroup(child, 'SIGKILL');
    await Promise.all(children.map((child) => once(child, 'exit')));
  }

  behave({ slowdown, errorRatio, hangs }: Behavior): void {
    renameSync(this.#write('behavior.new', `${slowdown} ${errorRatio}`), join(this.#folder, 'behavior'));
    this.#hasHung ||= hangs;
    const [application] = this.#children;
    if (application !== undefined) signalGroup(application, hangs ? 'SIGSTOP' : 'SIGCONT');
  }

  journal(): Journal {
    const lines = readFileSync(join(this.#folder, 'journal'), 'utf8').split('\n').slice(0, -1);
    return {
      requests: lines.filter((line) => line.includes(' ')),
      // Stopped workers oversleep without being short of CPU time.
      oversleptMs: this.#hasHung ? [] : lines.filter((line) => !line.includes(' ')).map(Number),
    };
  }

  #write(name: string, content: string): string {
    const path = join(this.#folder, name);
    writeFileSync(path, content);
    return path;
  }

  #gunicorn(): string[] {
    const settings = [`--workers=${this.#variant.workers}`, `--bind=127.0.0.1:${this.port}`, '--preload'];
    return ['gunicorn', '--worker-class=sync', ...settings, `--pythonpath=${import.meta.dirname}`, 'app:app'];
  }

  #fpm(): string[] {
    // On Debian, the name of the program includes the version.
    const program = readdirSync('/usr/sbin').find((name) => name.startsWith('php-fpm')) ?? 'php-fpm';
    const settings = [
      '[global]',
      `error_log = ${this.#folder}/fpm.log`,
      '[app]',
      `listen = 127.0.0.2:${this.port}`,
      'user = root',
      'pm = static',
      `pm.max_children = ${this.#variant.workers}`,
    ];
    const file = this.#write('fpm.conf', `${settings.join('\n')}\n`);
    return [program, '--nodaemonize', '--allow-to-run-as-root', '--no-php-ini', '--fpm-config', file];
  }

  #nginx(): string[] {
    const file = this.#write(
      'nginx.conf',
      `daemon off; master_process off; pid ${this.#folder}/nginx.pid;
      events { worker_connections 8000; }
      http { access_log off; server { listen 127.0.0.1:${this.port};
        location ${ASSETS_PREFIX} { root ${this.#folder}; try_files /asset =404; default_type text/css; expires 1h; }
        location ${POLLS_PREFIX} { proxy_pass http://${PUSH_ADDRESS}:${this.port}; proxy_http_version 1.1;
        proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection $http_connection; }
        location / {
        include /etc/nginx/fastcgi_params;
        fastcgi_param SCRIPT_FILENAME ${import.meta.dirname}/app.php;
        fastcgi_param BACKEND_FOLDER ${this.#folder};
        fastcgi_pass 127.0.0.2:${this.port}; } } }`,
    );
    return ['nginx', '-e', '/dev/null', '-c', file];
  }
}

function signalGroup({ pid }: ChildProcess, signal: NodeJS.Signals): void {
  if (pid !== undefined) process.kill(-pid, signal);
}
