/**
 * Sends GET and POST requests, on new and on keep-alive connections, to the targets in its argument. It never
 * retries. For each line of input, it prints a JSON report of the requests since the previous one.
 */
import { Agent, type IncomingMessage, request, type RequestOptions } from 'node:http';
import { constants, setPriority } from 'node:os';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { setImmediate, setTimeout as sleep } from 'node:timers/promises';
import type { TrafficReport, TrafficTargets } from './traffic.ts';

const TIMEOUT_MS = 20_000;
const CLIENTS = [
  { method: 'GET', keepAlive: false, pauseMs: 80 },
  { method: 'POST', keepAlive: false, pauseMs: 250 },
  { method: 'POST', keepAlive: true, pauseMs: 50 },
  // This connection is idle at most moments at which a node stops.
  { method: 'POST', keepAlive: true, pauseMs: 700 },
];

let report: TrafficReport = { okCount: 0, failures: [] };

/** `pausedMs` tells whether a failed request was so late that the node was right to close its idle connection. */
async function send(options: RequestOptions, pausedMs: number): Promise<void> {
  let local = '';
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const outgoing = request({ ...options, signal: AbortSignal.timeout(TIMEOUT_MS) }, resolve).on('error', reject);
      outgoing.once('socket', ({ localPort }) => (local = outgoing.reusedSocket ? ` reusing port ${localPort}` : ''));
      outgoing.end(options.method === 'POST' ? 'body' : undefined);
    });
    const body = await text(response);
    if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}: ${body}`);
    report.okCount++;
  } catch (error) {
    const failed = `${options.method} ${options.host}${local} after a pause of ${Math.round(pausedMs)} ms`;
    report.failures.push(`${new Date().toISOString()} ${failed}: ${String(error)}`);
  }
}

async function run(host: string, { method, keepAlive, pauseMs }: (typeof CLIENTS)[number]): Promise<never> {
  const agent = new Agent({ keepAlive });
  let endedMs = performance.now();
  for (;;) {
    await send({ host, method, agent }, performance.now() - endedMs);
    endedMs = performance.now();
    await sleep(pauseMs);
    // After a move or during a drain, a node closes connections that have been idle for a second. If this process has
    // waited for a CPU meanwhile, it must read that close first, or the Agent would send on a closed connection.
    await setImmediate();
  }
}

// Real clients have their own machines. Behind the pods and Kubernetes, this process could be so late that its request
// crosses the close of an idle connection, which no HTTP/1.1 server can prevent.
setPriority(constants.priority.PRIORITY_HIGHEST);
const { addresses, keepAliveAddresses } = JSON.parse(process.argv[2] ?? '') as TrafficTargets;
for (const client of CLIENTS)
  for (const host of client.keepAlive ? keepAliveAddresses : addresses) void run(host, client);
createInterface(process.stdin)
  .on('line', () => {
    console.log(JSON.stringify(report));
    report = { okCount: 0, failures: [] };
  })
  .on('close', () => process.exit());
