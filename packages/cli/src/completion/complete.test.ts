/** Tests the candidates for command lines. `commands/completion.test.ts` runs them through a shell. */
import { homedir } from 'node:os';
import { expect, it, onTestFinished } from 'vitest';
import { buildProgram } from '../program.ts';
import { serve, serveLists, serveNothing, serveResets } from '../testing/stub-api.ts';
import { complete } from './complete.ts';
import { splitLine } from './words.ts';

const program = buildProgram();
const TIMEOUT_MS = 30_000;

const LISTS = {
  apps: [{ name: 'blog' }],
  members: [{ id: 'n1' }, { id: 'n2' }],
  listeners: [{ name: 'web' }],
  pools: [
    { name: 'api', backends: [{ id: 'b1' }, { id: 'b2' }] },
    { name: 'shop', backends: [{ id: 'b1' }] },
  ],
  certificates: [{ name: 'site' }],
  secrets: [{ name: 'users' }],
};

/** Returns the completed last words, separated by spaces. */
async function candidates(line: string, timeoutMs = TIMEOUT_MS): Promise<string> {
  const completion = await complete(program, `flotilla ${line}`, timeoutMs);
  if (typeof completion === 'string') return `<${completion}>`;
  return completion.map((suffix) => `${line.split(' ').at(-1)}${suffix}`).join(' ');
}

function setEnvironment(name: string, value: string): void {
  const before = process.env[name];
  process.env[name] = value;
  onTestFinished(() => {
    if (before === undefined) Reflect.deleteProperty(process.env, name);
    else process.env[name] = before;
  });
}

it.each([
  ['wei', 'weight'],
  ['weight', 'weight'],
  ['help und', 'undrain'],
  ['help --a', '--all'],
  ['certs is', 'issue'],
  ['members --local rem', 'remove'],
  ['apply --y', '--yes'],
  ['node --raft-', '--raft-listen --raft-advertise'],
  ['certs issue --ho', '--host'],
  ['demo --da', '--data-dir'],
  ['status --output ', 'table json yaml'],
  ['status --output=j', '--output=json'],
  ['members remove -oy', '-oyaml'],
  ['weight --wait a', 'applied all'],
  ['node --log-level w', 'warn'],
  ['completion z', 'zsh'],
  ['get -o json c', 'config certificates'],
  ['delete c', 'certificates'],
  ['apply ', '<files>'],
  ['apply --yes "my fi', '<files>'],
  ['apply -- -', '<files>'],
  ['certs put site a.pem ', '<files>'],
  ['status --ca=', '<files>'],
  ['get config > ', '<files>'],
  ['get config >clu', '<files>'],
  ['get 2>/dev/null conf', 'config'],
  ['log --data-dir ', '<directories>'],
  ['log --data-dir ', '<directories>'],
  ['status --token ', ''],
  ['status --token --o', ''],
  ['certs issue ', ''],
  ['nonsense ', ''],
])('completes "%s" without a cluster to "%s"', async (line, expected) => {
  setEnvironment('FLOTILLA_SERVER', await serve(() => expect.unreachable('no request is needed')));
  expect(await candidates(line)).toBe(expected);
});

it.each([
  ['get pools ', 'api shop'],
  ['get listener w', 'web'],
  ['get app ', 'blog'],
  ['rollback --app ', 'blog'],
  ['get backends api/', 'api/b1 api/b2'],
  ['get config ', ''],
  ['delete secrets ', 'users'],
  ['delete --yes certificates ', 'site'],
  ['weight s', 'shop/b1'],
  ['weight shop/b1 ', ''],
  ['drain --reason "two words" ', 'n1 n2 api/b1 api/b2 shop/b1'],
  ['members remove ', 'n1 n2'],
  ['rolling-restart --nodes n1,', 'n1,n2'],
  ['failures --backend ', 'b1 b2'],
  ['sessions --pool=a', '--pool=api'],
  ['explain / --listener ', 'web'],
  ['certs put ', 'site'],
  ['secrets set ', 'users'],
])('completes "%s" with names from the cluster to "%s"', async (line, expected) => {
  setEnvironment('FLOTILLA_SERVER', await serveLists(LISTS));
  expect(await candidates(line)).toBe(expected);
});

it('prefers the server and token on the line to the environment, however they are written', async () => {
  const server = await serveLists({ members: [{ id: 'other' }] }, 'a=b');
  setEnvironment('FLOTILLA_SERVER', await serveLists(LISTS));
  setEnvironment('OTHER_NODE', server);
  for (const options of [
    `--server ${server} --token a=b`,
    `--server=http://${server} --token='a=b'`,
    `-s${server} -t a\\=b`,
    '-s "$OTHER_NODE" \\\n -t a=b',
  ])
    expect(await candidates(`transfer ${options} `), options).toBe('other');
  // The names of another cluster would be worse than none.
  for (const options of ['--server ftp://x', `-s ${server}`, `-s ${server} -t a=b --ca /missing`])
    expect(await candidates(`transfer ${options} `), options).toBe('');
});

it('offers no name that a shell or the option parser would interpret', async () => {
  const hostile = ['$(id)', '`id`', 'a b', 'a;b', 'a\nb', 'a\n', '*', '--force', '\u001b[2J', '../a', '~', '', 7, null];
  setEnvironment('FLOTILLA_SERVER', await serveLists({ members: [...hostile, 'n1'].map((id) => ({ id })) }));
  expect(await candidates('transfer ')).toBe('n1');
});

it('offers no names if the server is unresponsive, fails or is not a node', async () => {
  const webServer = await serve((_request, response) => response.end('<html>'));
  for (const server of [await serveNothing(), await serveResets(), webServer, await serveLists({ members: [null] })])
    expect(await candidates(`transfer -s ${server} `, 100)).toBe('');
});

it('reads names from the next server while the first is unresponsive', async () => {
  let isAbandoned = false;
  const first = await serve(({ socket }) => socket.on('close', () => (isAbandoned = true)));
  expect(await candidates(`transfer -s ${first},${await serveLists(LISTS)} `)).toBe('n1 n2');
  expect(isAbandoned).toBe(false);
});

it('expands the home directory, and keeps a command substitution as one word without running it', () => {
  expect(splitLine("flotilla --ca ~/ca.pem -t $(cat token) '$HOME' a\\ b")).toEqual({
    words: ['--ca', `${homedir()}/ca.pem`, '-t', '$(cat token)', '$HOME'],
    current: 'a b',
    isRedirected: false,
  });
});
