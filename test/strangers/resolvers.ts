/** Resolvers of others, each for one zone whose servers are on this machine, and a client to ask them. */
import { freePorts } from '@flotilla/shared/testing';
import { ForeignServer, run, type Scratch } from './tools.ts';

/** What `dig` prints for this port of 127.0.0.1. Like all clients, it asks again after a timeout. */
export async function dig(port: number, ...args: readonly string[]): Promise<string> {
  const { stdout } = await run('dig', ['@127.0.0.1', '-p', String(port), '+tries=3', '+time=1', ...args]);
  return stdout;
}

/** The data alone, sorted. */
export async function lookUp(port: number, name: string, type = 'A'): Promise<string[]> {
  const lines = (await dig(port, '+short', name, type)).split('\n');
  return lines.filter((line) => line !== '' && !line.startsWith(';')).sort();
}

export interface Resolver {
  readonly port: number;
  readonly server: ForeignServer;
}

/** `servers`: ports of 127.0.0.1. */
export async function startResolver(
  program: 'unbound' | 'dnsmasq',
  { zone, servers, scratch }: { readonly zone: string; readonly servers: readonly number[]; readonly scratch: Scratch },
): Promise<Resolver> {
  const [port = 0] = await freePorts(1);
  const lines = program === 'unbound' ? unboundLines(port, zone, servers) : dnsmasqLines(port, zone, servers);
  const file = scratch.file(`${program}.conf`, `${lines.join('\n')}\n`);
  const args = program === 'unbound' ? ['-d', '-c', file] : ['--keep-in-foreground', `--conf-file=${file}`];
  return { port, server: await ForeignServer.start(program, args, [port]) };
}

/** With random case in its questions, which answers must repeat. */
function unboundLines(port: number, zone: string, servers: readonly number[]): string[] {
  return [
    'server:',
    `  port: ${port}`,
    '  interface: 127.0.0.1',
    '  username: ""',
    '  chroot: ""',
    '  pidfile: ""',
    '  use-syslog: no',
    '  do-ip6: no',
    '  module-config: "iterator"',
    '  do-not-query-localhost: no',
    '  use-caps-for-id: yes',
    '  num-threads: 1',
    'stub-zone:',
    `  name: "${zone}"`,
    '  stub-prime: no',
    ...servers.map((server) => `  stub-addr: 127.0.0.1@${server}`),
  ];
}

function dnsmasqLines(port: number, zone: string, servers: readonly number[]): string[] {
  return [
    `port=${port}`,
    'listen-address=127.0.0.1',
    'bind-interfaces',
    'no-resolv',
    'no-hosts',
    // Otherwise it stays with a dead server for as long as clients keep repeating the question.
    'all-servers',
    'user=root',
    'pid-file=',
    ...servers.map((server) => `server=/${zone}/127.0.0.1#${server}`),
  ];
}
