/** The results of `flotilla doctor`, and the thresholds that apply both to this machine and to running nodes. */

export type CheckName =
  | 'node'
  | 'settings'
  | 'capabilities'
  | 'ports'
  | 'clock'
  | 'disk'
  | 'open-files'
  | 'peers'
  | 'lease'
  | 'restart'
  | 'backups'
  | 'paths'
  | 'backends'
  | 'problems';

export interface CheckResult {
  readonly check: CheckName;
  /** The member that the finding is about, or null for this machine or the whole cluster. */
  readonly node: string | null;
  readonly status: 'ok' | 'skipped' | 'warning' | 'failure';
  readonly message: string;
  /** Null unless the status is `warning` or `failure`. */
  readonly fix: string | null;
  /** Set if the finding is one of the problems that the cluster lists. */
  readonly problemId?: string;
}

export function findings(check: CheckName, node: string | null = null) {
  return {
    ok: (message: string): CheckResult => ({ check, node, status: 'ok', message, fix: null }),
    skipped: (message: string): CheckResult => ({ check, node, status: 'skipped', message, fix: null }),
    warning: (message: string, fix: string): CheckResult => ({ check, node, status: 'warning', message, fix }),
    failure: (message: string, fix: string): CheckResult => ({ check, node, status: 'failure', message, fix }),
  };
}

/** The share of synced writes that must be within the limits. Single slow writes are normal on any disk. */
export const FSYNC_QUANTILE = 0.9;
const FSYNC_WARNING_MS = 25;
const FSYNC_FAILURE_MS = 250;
const MIB = 1_048_576;
const FREE_WARNING_BYTES = 1_024 * MIB;
const FREE_FAILURE_BYTES = 100 * MIB;
/** A listener accepts 20,000 connections by default, and each may need another one to a backend. */
const FILES_WARNING_COUNT = 40_000;
const FILES_USED_WARNING_RATIO = 0.8;
const FILES_USED_FAILURE_RATIO = 0.95;
const CLOCK_WARNING_MS = 1_000;
/** Beyond this, new certificates and tokens can be rejected as not yet valid. */
const CLOCK_FAILURE_MS = 60_000;

export const CLOCK_FIX = 'Synchronize the clocks with NTP: sudo timedatectl set-ntp true';

export function rateFsync(node: string | null, ms: number): CheckResult {
  const { ok, warning, failure } = findings('disk', node);
  const time = Number.isFinite(ms) ? `at most ${Number(ms.toPrecision(2))} ms` : 'many seconds';
  const message = `${FSYNC_QUANTILE * 100} % of synced writes take ${time}`;
  if (ms <= FSYNC_WARNING_MS) return ok(message);
  const fix = 'Every change waits for such a write. Put dataDir on a local SSD that no busy program shares.';
  return (ms > FSYNC_FAILURE_MS ? failure : warning)(message, fix);
}

export function rateFreeSpace(node: string | null, bytes: number): CheckResult {
  const { ok, warning, failure } = findings('disk', node);
  const message = `${Math.floor(bytes / MIB).toLocaleString('en')} MiB are free`;
  if (bytes >= FREE_WARNING_BYTES) return ok(message);
  return (bytes < FREE_FAILURE_BYTES ? failure : warning)(message, 'Free at least 1 GiB on the disk of dataDir.');
}

/** `used` is null if no node is running. */
export function rateOpenFiles(node: string | null, limit: number, used: number | null): CheckResult {
  const { ok, warning, failure } = findings('open-files', node);
  const message = used === null ? `this shell allows ${limit} open files` : `${used} of ${limit} files are open`;
  const fix = 'Each connection needs a file. Raise the limit: LimitNOFILE in the systemd unit, or ulimit -n.';
  const ratio = (used ?? 0) / limit;
  if (ratio >= FILES_USED_FAILURE_RATIO) return failure(message, fix);
  if (ratio >= FILES_USED_WARNING_RATIO) return warning(message, fix);
  return limit < FILES_WARNING_COUNT
    ? warning(`${message}; a busy node needs ${FILES_WARNING_COUNT}`, fix)
    : ok(message);
}

/** The true offset is within `errorMs` of `offsetMs`, so a slow response alone is never reported as a wrong clock. */
export function rateClock(node: string, offsetMs: number, errorMs: number): CheckResult {
  const { ok, warning, failure } = findings('clock', node);
  const certainMs = Math.abs(offsetMs) - errorMs;
  if (certainMs <= CLOCK_WARNING_MS)
    return ok(`within ${Math.ceil(Math.abs(offsetMs) + errorMs)} ms of the clock of this machine`);
  const message = `${(Math.abs(offsetMs) / 1_000).toFixed(1)} s ${offsetMs > 0 ? 'ahead of' : 'behind'} this machine`;
  return (certainMs > CLOCK_FAILURE_MS ? failure : warning)(message, CLOCK_FIX);
}
