/**
 * Runs the commands of docs/production.md verbatim on three simulated machines, with the files in examples/production.
 * All commands must succeed, and non-root nodes must serve the site on ports 80 and 443.
 */
import { execFile, execFileSync, spawnSync } from 'node:child_process';
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { NodeLog } from '@flotilla/shared/testing';
import { REPOSITORY } from '../harness/process.ts';

const run = promisify(execFile);
const EXAMPLE = join(REPOSITORY, 'examples/production');
const TIMEOUT_MS = 240_000;

/** Running the commands unmodified requires namespaces, and therefore root on Linux. */
function canIsolate(): boolean {
  const found = spawnSync('unshare', [
    '--mount',
    '--net',
    '--pid',
    '--fork',
    '--mount-proc',
    'ip',
    'link',
    'add',
    'lan',
    'type',
    'bridge',
  ]);
  if (found.status === 0) return true;
  console.log('skipping docs/production.md: requires Linux, root and permission to create namespaces');
  return false;
}

const commands = [
  ...readFileSync(join(REPOSITORY, 'docs/production.md'), 'utf8').matchAll(/^```sh\n([\s\S]*?)^```$/gm),
].map(([, block = '']) => block);

describe.skipIf(!canIsolate())('the production example', () => {
  const scratch = mkdtempSync(join(tmpdir(), 'flotilla-production-'));
  const work = join(scratch, 'work');
  let output = '';

  beforeAll(async () => {
    mkdirSync(work);
    const openssl = (...args: string[]): Buffer => execFileSync('openssl', args, { cwd: work, stdio: 'pipe' });
    const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes'];
    openssl('req', '-x509', ...key, '-keyout', 'root.key', '-out', 'root.pem', '-subj', '/CN=root', '-days', '90');
    const site = ['-subj', '/CN=shop.example.com', '-addext', 'subjectAltName=DNS:shop.example.com', '-days', '90'];
    openssl(
      'req',
      '-x509',
      ...key,
      ...site,
      '-CA',
      'root.pem',
      '-CAkey',
      'root.key',
      '-keyout',
      'privkey.pem',
      '-out',
      'leaf.pem',
    );
    writeFileSync(
      join(work, 'fullchain.pem'),
      readFileSync(join(work, 'leaf.pem'), 'utf8') + readFileSync(join(work, 'root.pem'), 'utf8'),
    );
    const [install, secrets, start, configure, renew, check, rejoin] = commands;
    const program = `
cd '${work}'
for b in 1 2; do flotilla backend --id b$b --listen 10.0.0.1$b:3000 & done
each() { for machine in 1 2 3; do on $machine "$1" || { tail -n 20 '${scratch}'/journal* >&2; exit 1; }; done; }
each ${quoted(install)}
bash -euc ${quoted(secrets)}
each ${quoted(`cd '${work}'\n${start}`)}
until curl --silent --cacert ca.pem https://10.0.0.1:7400/ready | grep -q '"operational":true'; do sleep 0.2; done
${configure}
${renew}
for n in 1 2 3; do until curl --fail --silent --cacert ca.pem https://10.0.0.$n:7400/ready; do sleep 0.2; done; done
${check}
echo "redirect: $(curl --silent --output /dev/null --write-out '%{http_code} %{redirect_url}' -H 'Host: shop.example.com' http://10.0.0.3/a)"
cat '${scratch}'/journal-*
on 3 "kill -KILL $(cat '${scratch}/pid-n3'); rm -rf /var/lib/flotilla/data"
until flotilla members remove n3; do sleep 0.5; done
on 3 ${quoted(`cd '${work}'\n${start}`)}
on 3 ${quoted(`cd '${work}'\n${rejoin}`)}
until curl --fail --silent --output /dev/null --cacert ca.pem https://10.0.0.3:7400/ready; do sleep 0.5; done
# The member list is updated shortly after the node itself is ready.
for _ in $(seq 30); do flotilla members > members; grep -Eq '^n3 +[a-z]+ +yes +yes +yes' members && break; sleep 0.5; done
echo "replaced: $(grep n3 members)"
on 2 'for p in $(pgrep -u flotilla -f "main.ts node"); do grep -E "^(Uid|CapEff)" /proc/$p/status; done'
`;
    writeFileSync(join(scratch, 'program.sh'), program);
    const started = run(
      join(REPOSITORY, 'test/harness/machines.sh'),
      [REPOSITORY, scratch, join(scratch, 'program.sh')],
      {
        timeout: TIMEOUT_MS,
        maxBuffer: 1 << 24,
      },
    );
    const { stdout, stderr } = await started;
    output = stdout + stderr;
  }, TIMEOUT_MS);
  afterAll(() => {
    for (const file of globSync(join(scratch, 'journal-*'))) new NodeLog(file).append(readFileSync(file, 'utf8'));
    rmSync(scratch, { recursive: true, force: true });
  });

  it('serves the site on ports 80 and 443 from nodes that do not run as root', () => {
    expect(output).toMatch(/"backend":"b[12]"/);
    expect(output).toContain('redirect: 308 https://shop.example.com/a');
    expect(output).toMatch(/^Uid:\s+[1-9]/m);
    // CAP_NET_BIND_SERVICE is 10.
    expect(output).toMatch(/^CapEff:\s+0*400$/m);
    expect(output).toMatch(/shop +shop\.example\.com .* secure/);
    expect(output).not.toMatch(/warning|"level":"(warn|error)","time":[^\n]*(secret|permission)/);
  });

  it('replaces a permanently lost node', () => {
    expect(/^replaced: (.*)/m.exec(output)?.[1]).toMatch(/^n3 +(follower|leader) +yes +yes +yes/);
  });

  it('allows binding port 80 without capabilities after loading the example sysctl.conf', async () => {
    const listen =
      "require('node:http').createServer().listen(80, () => process.exit(0)).on('error', () => process.exit(1))";
    const file = join(EXAMPLE, 'sysctl.conf');
    const user = ['setpriv', '--reuid', '65534', '--regid', '65534', '--clear-groups', process.execPath, '-e', listen];
    const listenAfter = (before: string) =>
      run('unshare', ['--net', 'sh', '-ec', `${before}; exec "$@"`, 'sh', ...user]);
    await expect(listenAfter('true')).rejects.toThrow();
    await listenAfter(`sysctl --quiet --load '${file}'`);
  });
});

function quoted(text = ''): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}
