/**
 * Load that runs in the background on CPU 1, so that the caller can measure during it or combine two loads.
 * Durations may be fractions of a second. Each function rejects if a request fails.
 */
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const HANDSHAKE_CLIENT = fileURLToPath(new URL('handshake-client.ts', import.meta.url));
/** The exit code with which timeout(1) reports that it has stopped its command. */
const TIMED_OUT = 124;
/** Concurrent requests on an HTTP/2 connection. */
export const STREAMS_COUNT = 8;

async function run(command: readonly string[]): Promise<string> {
  return (await promisify(execFile)('taskset', ['-c', '1', ...command], { maxBuffer: Infinity })).stdout;
}

async function withTemporaryFile<T>(use: (path: string) => Promise<T>): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), 'flotilla-load-'));
  try {
    return await use(join(folder, 'file'));
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** Passes h2load's logging option to `generate`, and returns the microseconds that each logged request took. */
function durationsUs(generate: (option: string) => Promise<unknown>): Promise<number[]> {
  return withTemporaryFile(async (log) => {
    await generate(`--log-file=${log}`);
    // Each line has the start time, the status and the duration.
    return readFileSync(log, 'utf8')
      .trimEnd()
      .split('\n')
      .map((line) => {
        const [, status = 'no response', tookUs] = line.split('\t');
        if (status !== '200') throw new Error(`h2load saw a failure: ${status}`);
        return Number(tookUs);
      });
  });
}

export interface Completed {
  readonly requests: number;
}

async function runWrk(
  url: string,
  seconds: number,
  connections: number,
  options: readonly string[],
): Promise<Completed> {
  // wrk takes only whole seconds, but it also ends normally on SIGINT.
  const limit = ['timeout', '--foreground', '--preserve-status', '-sINT', String(seconds)];
  const text = await run([...limit, 'wrk', '-t1', `-c${connections}`, `-d${Math.ceil(seconds) + 1}`, ...options, url]);
  if (/Non-2xx|Socket errors/.test(text)) throw new Error(`wrk saw failures: ${text}`);
  return { requests: Number(/(\d+) requests in/.exec(text)?.[1]) };
}

/** Sends requests as fast as possible. */
export function saturate(
  url: string,
  seconds: number,
  connections: number,
  fields: readonly string[] = [],
): Promise<Completed> {
  const headers = fields.flatMap((field) => ['-H', field]);
  return runWrk(url, seconds, connections, headers);
}

/** Sends the requests of a Lua script as fast as possible. A slow response does not count as a failure. */
export function scripted(url: string, seconds: number, connections: number, script: string): Promise<Completed> {
  return runWrk(url, seconds, connections, ['-s', script, '--timeout', String(Math.ceil(seconds) + 1)]);
}

/** Sends each request on a new TLS connection with a full handshake, as fast as possible. */
export async function fullHandshakes(url: string, seconds: number, connections: number): Promise<Completed> {
  return {
    requests: Number(await run([process.execPath, HANDSHAKE_CLIENT, url, String(seconds), String(connections)])),
  };
}

/** Sends each request on a new TLS connection that resumes the previous session, as fast as possible. */
export async function resumedHandshakes(url: string, seconds: number, connections: number): Promise<Completed> {
  // h2load's own time limit does not stop connections that are in a handshake, so it would never end.
  const limit = ['timeout', '--foreground', String(seconds)];
  const load = ['h2load', '--h1', `-c${connections}`, '-n1000000000', '-H', 'Connection: close', url];
  const allUs = await durationsUs(async (log) => {
    const text = await run([...limit, ...load, log]).catch((error: { code?: unknown }) => {
      if (error.code !== TIMED_OUT) throw error;
    });
    if (text !== undefined) throw new Error(`h2load ended early: ${text}`);
  });
  return { requests: allUs.length };
}

/**
 * Sends requests at a fixed rate over keep-alive connections, and returns the p99 latency in milliseconds. A connection
 * waits for each response, so a long stall counts against only one request per connection.
 */
export async function paced(url: string, seconds: number, connections: number, perSecond: number): Promise<number> {
  const requests = Math.ceil((seconds * perSecond) / connections + 1) * connections;
  // Connections that start together would also send all their requests in bursts.
  const staggered = [`-c${connections}`, '-r1', `--rate-period=${Math.ceil(1_000 / perSecond)}ms`];
  const pace = [`-n${requests}`, `--rps=${perSecond / connections}`];
  const allUs = await durationsUs((log) => run(['h2load', '--h1', ...staggered, ...pace, log, url]));
  if (allUs.length !== requests) throw new Error(`h2load completed only ${allUs.length} of ${requests} requests`);
  // The first fifth is left out, because connections are still being set up then.
  const sortedUs = allUs.slice(requests / 5).toSorted((a, b) => a - b);
  return (sortedUs[Math.floor(sortedUs.length * 0.99)] ?? NaN) / 1000;
}
