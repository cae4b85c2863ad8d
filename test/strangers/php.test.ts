/** PHP-FPM behind nginx, as most weblogs run, through a node as through HAProxy: uploads, sessions, redirects, paths of posts, output as it is made. */
import { createHash } from 'node:crypto';
import { chmodSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { freePorts } from '@flotilla/shared/testing';
import { Beside, WEB_WAYS } from './beside.ts';
import type { Way } from './beside.ts';
import { ForeignServer, has, run, Scratch } from './tools.ts';

/** Debian names it by its version. */
function findFpm(): string | null {
  const found = readdirSync('/usr/sbin').find((name) => name.startsWith('php-fpm'));
  if (found === undefined) console.log('no php-fpm here: what it would show is left out');
  return found ?? null;
}

const PAGES = {
  upload:
    '$file = $_FILES["async-upload"]; echo json_encode([$_POST, $file["name"], $file["size"], md5_file($file["tmp_name"])]);',
  visits: 'session_start(); echo $_SESSION["visits"] = ($_SESSION["visits"] ?? 0) + 1;',
  login:
    'if ($_POST) { setcookie("wp", "alice|b%7C;é"); header("Location: login.php?in=1"); exit; } echo $_COOKIE["wp"] ?? "nobody";',
  live: 'echo "first\n"; ob_flush(); flush(); while (!file_exists("seen-$_GET[by]")) { usleep(10000); clearstatcache(); } echo "second\n";',
  broken: 'nothing();',
  index: 'echo $_SERVER["REQUEST_URI"], " ", json_encode($_GET), " ", $_SERVER["HTTP_X_FORWARDED_FOR"];',
};

const fpm = findFpm();

describe.skipIf(fpm === null || !has('nginx') || !has('curl'))('PHP', () => {
  const scratch = new Scratch();
  const { directory } = scratch;
  const content = 'flotilla '.repeat(1_000_000);
  const photo = scratch.file('photo.jpg', content);
  const photoMd5 = createHash('md5').update(content).digest('hex');
  const servers: ForeignServer[] = [];
  let beside: Beside;

  beforeAll(async () => {
    const [fpmPort = 0, port = 0] = await freePorts(2);
    // Their workers are somebody else.
    chmodSync(directory, 0o777);
    mkdirSync(`${directory}/site/wp-admin`, { recursive: true });
    for (const [name, code] of Object.entries(PAGES)) writeFileSync(`${directory}/site/${name}.php`, `<?php ${code}`);
    const fpmFile = scratch.file(
      'fpm.conf',
      `[global]
daemonize = no
error_log = ${directory}/fpm.log
[www]
listen = 127.0.0.1:${fpmPort}
user = www-data
group = www-data
pm = static
pm.max_children = 6
php_admin_value[upload_max_filesize] = 10M
php_admin_value[post_max_size] = 10M
php_admin_value[session.save_path] = ${directory}
`,
    );
    const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'];
    const nginxFile = scratch.file(
      'nginx.conf',
      `daemon off;
pid ${directory}/nginx.pid;
error_log ${directory}/nginx.log;
user www-data;
events {}
http {
  include /etc/nginx/mime.types;
  access_log off;
  client_max_body_size 12m;
  ${temporary.map((name) => `${name}_temp_path ${directory}/${name};`).join('\n  ')}
  server {
    listen 127.0.0.1:${port};
    root ${directory}/site;
    index index.php;
    location / { try_files $uri $uri/ /index.php?$args; }
    location ~ \\.php$ {
      include /etc/nginx/fastcgi_params;
      fastcgi_param SCRIPT_FILENAME $document_root$fastcgi_script_name;
      fastcgi_buffering off;
      fastcgi_pass 127.0.0.1:${fpmPort};
    }
  }
}
`,
    );
    servers.push(await ForeignServer.start(fpm ?? '', ['-F', '-y', fpmFile], [fpmPort]));
    servers.push(await ForeignServer.start('nginx', ['-c', nginxFile, '-p', directory], [port]));
    beside = await Beside.start(scratch, { site: { port } });
  });
  afterAll(async () => {
    await beside?.[Symbol.asyncDispose]();
    for (const server of servers) await server.end();
    scratch.remove();
  });

  const curl = async (way: Way, path: string, ...args: string[]): Promise<string> => {
    const all = ['-sS', '--max-time', '20', '--cacert', beside.authorityFile, ...args];
    const { stdout, stderr } = await run('curl', [...all, `${beside.url('site', way)}${path}`]);
    return stdout + stderr;
  };

  it.concurrent.each(WEB_WAYS)(
    '$by, $scheme: a photo of 9 MB, with and without waiting for 100; one that is too large',
    async (way) => {
      const form = ['-F', `async-upload=@${photo};filename=Sömmer.jpg`, '-F', 'name=x'];
      for (const expectation of ['Expect:', 'Expect: 100-continue'])
        expect(await curl(way, '/upload.php', ...form, '-H', expectation)).toBe(
          `[{"name":"x"},"S\\u00f6mmer.jpg",9000000,"${photoMd5}"]`,
        );
      const two = [...form, '-F', `more=@${photo}`, '-o', '/dev/null', '-w', '%{http_code}'];
      expect(await curl(way, '/upload.php', ...two)).toBe('413');
    },
  );

  it.concurrent.each(WEB_WAYS)(
    '$by, $scheme: sessions, a login that redirects, paths of posts, a page that breaks',
    async (way) => {
      // For this test alone: each curl writes the file anew when it ends.
      const jar = `${directory}/jar-${way.by}-${way.scheme}`;
      const cookies = ['-b', jar, '-c', jar];
      for (const count of ['1', '2', '3']) expect(await curl(way, '/visits.php', ...cookies)).toBe(count);
      expect(await curl(way, '/login.php', ...cookies, '-L', '-d', 'user=alice')).toBe(
        Buffer.from('alice|b%7C;é').toString('latin1'),
      );
      const post = '/2024/06/h%C3%A9llo/?p=1&tags[]=b';
      expect(await curl(way, post, '-g')).toBe(`${post} {"p":"1","tags":["b"]} 127.0.0.1`);
      const moved = await curl(way, '/wp-admin', '-o', '/dev/null', '-w', '%{http_code} %{redirect_url}');
      expect(moved).toMatch(/^301 http:\/\/localhost:\d+\/wp-admin\/$/);
      expect(await curl(way, '/broken.php', '-o', '/dev/null', '-w', '%{http_code}')).toBe('500');
    },
  );

  it.concurrent.each(WEB_WAYS)('$by, $scheme: output arrives as it is made', async (way) => {
    const seen = `${way.by}-${way.scheme}`;
    const url = `${beside.url('site', way)}/live.php?by=${seen}`;
    // The page goes on only when its first line has arrived.
    const script = 'curl -sSN --max-time 20 --cacert "$1" "$2" | while read -r line; do echo "$line"; touch "$3"; done';
    const { stdout } = await run('sh', [
      '-c',
      script,
      'sh',
      beside.authorityFile,
      url,
      `${directory}/site/seen-${seen}`,
    ]);
    expect(stdout).toBe('first\nsecond\n');
  });
});
