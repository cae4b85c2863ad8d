/**
 * Compares the datagrams that one proxy thread and one nginx worker lose, with syslog and DNS clients.
 *
 *   ./scripts/with-node node bench/udp.ts [--nginx-listen rcvbuf=4m]
 *
 * The proxy runs on core 0, clients and Unbound on core 1. Needs nginx with its stream module, logger, dnsperf, Unbound,
 * and ports 5310 to 5313, 17420 and 17520 of 127.0.0.1. Set `net.core.rmem_max` to 4 MiB, or the backends
 * themselves lose datagrams. A DNS reply that takes more than 5 s, the timeout of resolvers, counts as lost.
 */
import { execFile } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs, promisify } from 'node:util';
import { type Contestant, cpuUs, LAUNCHER, Testbed } from './harness/testbed.ts';

const { values } = parseArgs({ options: { 'nginx-listen': { type: 'string', default: '' } } });
const SYSLOG = { name: 'syslog', port: 5310, backendPort: 5311, responses: 0 };
const DNS = { name: 'dns', port: 5312, backendPort: 5313, responses: 1 };
const testbed = new Testbed();

/** Both proxies also listen on TCP, which shows the testbed that they have started. */
function nginx(): Contestant {
  const servers = [SYSLOG, DNS].map(
    ({ port, backendPort, responses }) => `server { listen 127.0.0.1:${port} udp ${values['nginx-listen']};
      listen 127.0.0.1:${port}; proxy_pass 127.0.0.1:${backendPort}; proxy_responses ${responses}; }`,
  );
  const config = `load_module /usr/lib/nginx/modules/ngx_stream_module.so; daemon off; pid ${testbed.folder}/nginx.pid;
    worker_rlimit_nofile 16000; events { worker_connections 16000; } stream { ${servers.join('\n')} }`;
  return { name: 'nginx', port: DNS.port, command: `nginx -c ${testbed.file('nginx.conf', config)}` };
}

function flotilla(): Contestant {
  const listeners = [SYSLOG, DNS].flatMap(({ name, port, responses }) => [
    { name, port, protocol: 'udp', udp: { responses }, routes: [{ pool: name }] },
    { name: `${name}-tcp`, port, protocol: 'tcp', routes: [{ pool: name }] },
  ]);
  const pools = [SYSLOG, DNS].map(({ name, backendPort }) => ({
    name,
    health: { protocol: 'none' },
    backends: [{ id: 'b1', address: `127.0.0.1:${backendPort}` }],
  }));
  const config = testbed.file('cluster.json', JSON.stringify({ listeners, pools }));
  const settings = [
    '--node-id n1 --api-listen 127.0.0.1:17420 --raft-listen 127.0.0.1:17520 --bind-address 127.0.0.1',
    `--proxy-threads 1 --log-level error --data-dir ${testbed.folder}/n1 --initial-config ${config}`,
  ];
  return { name: 'flotilla', port: DNS.port, command: `${LAUNCHER} node ${settings.join(' ')}` };
}

const run = async (script: string): Promise<string> =>
  (await promisify(execFile)('taskset', ['-c', '1', 'sh', '-ec', script], { maxBuffer: Infinity })).stdout;

let receivedCount = 0;
const receiver = createSocket({ type: 'udp4', recvBufferSize: 4_194_304 }, () => receivedCount++);
receiver.bind(SYSLOG.backendPort, '127.0.0.1');

/** Each run of logger has a new source port, and sends its lines as fast as it can. */
async function logger(runs: number, lines: number, pauseSeconds: number) {
  const file = testbed.file('lines', 'Accepted publickey for deploy\n'.repeat(lines));
  const send = `logger -d -n 127.0.0.1 -P ${SYSLOG.port} -f ${file}`;
  receivedCount = 0;
  await run(`for run in $(seq ${runs}); do ${send}; sleep ${pauseSeconds}; done`);
  await sleep(500);
  return { sent: runs * lines, lost: runs * lines - receivedCount };
}

async function dnsperf(options: string) {
  const file = testbed.file('queries', 'app.test A\n');
  const text = await run(`dnsperf -s 127.0.0.1 -p ${DNS.port} -d ${file} -c 200 -q 65000 -t 5 -b 4096 ${options}`);
  const count = (name: string): number => Number(new RegExp(`Queries ${name}:\\s+(\\d+)`).exec(text)?.[1]);
  return { sent: count('sent'), lost: count('lost') };
}

const LOADS = {
  'syslog, steady': () => logger(400, 25, 0.002),
  'syslog, bursts of 5,000': () => logger(4, 5_000, 0.5),
  'syslog, burst of 50,000': () => logger(1, 50_000, 0),
  'DNS, 2,000/s': () => dnsperf('-l 3 -Q 2000'),
  'DNS, 10,000/s': () => dnsperf('-l 3 -Q 10000'),
  'DNS, 25,000/s': () => dnsperf('-l 3 -Q 25000'),
  'DNS, burst of 3,000': () => dnsperf('-n 3000'),
};

try {
  const config = `server:
    interface: 127.0.0.1@${DNS.backendPort} so-rcvbuf: 4m username: "" chroot: "" pidfile: "" verbosity: 0
    module-config: iterator local-zone: . static local-data: "app.test A 127.0.0.1"`;
  const command = `unbound -d -c ${testbed.file('unbound.conf', config)}`;
  await testbed.start({ name: 'Unbound', port: DNS.backendPort, command }, '1');
  for (const contestant of [nginx(), flotilla()])
    await testbed.during(contestant, '0', async (pid) => {
      for (const [name, load] of Object.entries(LOADS)) {
        const beforeUs = cpuUs(pid);
        const { sent, lost } = await load();
        const cost = `${((cpuUs(pid) - beforeUs) / (sent - lost)).toFixed(0)} µs of CPU per delivery`;
        console.log(`${contestant.name.padEnd(9)}${name.padEnd(25)}lost ${lost} of ${sent}, ${cost}`);
      }
      if (contestant.name !== 'flotilla') return;
      const metrics = await (await fetch('http://127.0.0.1:17420/metrics')).text();
      console.log(metrics.match(/^flotilla_udp_dropped_total.*/gm)?.join('\n') ?? 'flotilla counted no drops');
    });
} finally {
  receiver.close();
  await testbed.close();
}
