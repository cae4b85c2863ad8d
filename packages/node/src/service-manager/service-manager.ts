/**
 * Reports readiness, status, liveness and shutdown to a service manager (systemd with Type=notify).
 *
 * Startup may take as long as the disk or the peers need, so the start timeout is extended while the control thread
 * responds. Watchdog keep-alives are sent only while all threads respond.
 */
import { CONTROL_CHARACTERS, type NodeCondition } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import {
  RUNNING_PROBE_MS,
  START_EXTENSION_MS,
  START_WAITS_MAX_MS,
  STARTING_PROBE_MS,
  STATUS_MAX_CHARS,
  STOP_MARGIN_MS,
} from '../limits.ts';
import { NotifySocket } from './notify-socket.ts';

/**
 * The keep-alive interval as a fraction of the watchdog timeout. It tolerates one lost message and one late response.
 */
const WATCHDOG_SHARE = 1 / 4;

/** Status texts include untrusted input, in which a line break could inject another sd_notify assignment. */
const UNSAFE_CHARACTERS = new RegExp(`[\\n${CONTROL_CHARACTERS}]+`, 'g');

type Environment = Record<string, string | undefined>;

/**
 * Returns null without a usable service manager. Removes its variables from `environment`, so that children do not
 * inherit them.
 */
export function serviceManagerOf(environment: Environment, log: Logger): ServiceManager | null {
  const { NOTIFY_SOCKET: path, WATCHDOG_USEC: watchdog, WATCHDOG_PID: watched } = environment;
  for (const name of ['NOTIFY_SOCKET', 'WATCHDOG_USEC', 'WATCHDOG_PID']) delete environment[name];
  if (path === undefined || path === '') return null;
  const socket = NotifySocket.open(path);
  if (typeof socket === 'string') {
    log.error({ reason: socket }, 'cannot notify the service manager; set Type=exec in the unit');
    return null;
  }
  const isWatched = watched === undefined || Number(watched) === process.pid;
  return new ServiceManager(socket, isWatched ? Number(watchdog ?? 0) / 1_000 : 0);
}

export class ServiceManager {
  readonly #socket: NotifySocket;
  /** The watchdog timeout, or 0 if the watchdog is disabled. */
  readonly #watchdogMs: number;
  readonly #startedMs = performance.now();
  #probe: () => boolean = () => true;
  #timer: NodeJS.Timeout | undefined;
  #isReady = false;
  #isStopping = false;
  /** The last status line that was sent successfully. */
  #status = '';
  /** Stays in the status until a reload succeeds. */
  #reloadError = '';
  /** The number of probe responses still needed to be sure that the control thread has processed the reload. */
  #reloadResponses = 0;
  #extendedMs = -Infinity;
  #aliveMs = -Infinity;

  constructor(socket: NotifySocket, watchdogMs: number) {
    this.#socket = socket;
    this.#watchdogMs = watchdogMs;
  }

  /** Starts probing. `probe` probes all threads, and returns false if one has not responded to the previous probe. */
  start(probe: () => boolean): void {
    this.#probe = probe;
    this.#tick();
  }

  /** Handles the control thread's response to a liveness probe. */
  condition({ phase, text }: NodeCondition): void {
    if (this.#isStopping) return;
    const waitedLong = phase === 'waiting' && performance.now() - this.#startedMs > START_WAITS_MAX_MS;
    if (this.#reloadResponses > 0 && --this.#reloadResponses === 0) this.#socket.send(['READY=1']);
    else if (!this.#isReady && (phase === 'settled' || waitedLong)) this.#isReady = this.#socket.send(['READY=1']);
    else if (!this.#isReady) this.#extendStart();
    this.#sendStatus(text);
  }

  /** Runs a reload and reports it. `renew` returns an error message, or null on success. */
  reload(renew: () => string | null): void {
    // Do not announce a reload during startup: its closing READY=1 would also mark the startup as complete.
    const shouldNotify = this.#isReady && !this.#isStopping;
    if (shouldNotify) this.#socket.send(['RELOADING=1', `MONOTONIC_USEC=${process.hrtime.bigint() / 1_000n}`]);
    const error = renew();
    this.#reloadError = error === null ? '' : `; the last reload failed: ${error}`;
    if (!shouldNotify) return;
    // A response from before the reload may still be in flight, so wait for two.
    this.#reloadResponses = 2;
    this.#tick();
  }

  /** Announces a shutdown that takes at most `withinMs`. */
  stopping(text: string, withinMs: number): void {
    this.#isStopping = true;
    clearTimeout(this.#timer);
    this.#socket.send(['STOPPING=1', this.#line(text), extension(withinMs + STOP_MARGIN_MS)]);
  }

  #tick(): void {
    clearTimeout(this.#timer);
    if (this.#probe()) this.#sendKeepAlive();
    const everyMs = this.#isReady && this.#reloadResponses === 0 ? RUNNING_PROBE_MS : STARTING_PROBE_MS;
    const watchedMs = this.#watchdogMs === 0 ? Infinity : this.#watchdogMs * WATCHDOG_SHARE;
    this.#timer = setTimeout(() => this.#tick(), Math.min(everyMs, watchedMs)).unref();
  }

  #sendKeepAlive(): void {
    const nowMs = performance.now();
    if (this.#watchdogMs === 0 || nowMs - this.#aliveMs < this.#watchdogMs * WATCHDOG_SHARE) return;
    if (this.#socket.send(['WATCHDOG=1'])) this.#aliveMs = nowMs;
  }

  #extendStart(): void {
    const nowMs = performance.now();
    if (nowMs - this.#extendedMs < START_EXTENSION_MS / 3) return;
    if (this.#socket.send([extension(START_EXTENSION_MS)])) this.#extendedMs = nowMs;
  }

  #sendStatus(text: string): void {
    const line = this.#line(text);
    if (line !== this.#status && this.#socket.send([line])) this.#status = line;
  }

  #line(text: string): string {
    return `STATUS=${`${text}${this.#reloadError}`.replace(UNSAFE_CHARACTERS, ' ').slice(0, STATUS_MAX_CHARS)}`;
  }
}

const extension = (ms: number): string => `EXTEND_TIMEOUT_USEC=${Math.round(ms * 1_000)}`;
