/**
 * Runs a node until it stops: the supervisor, signal handling, the PID file and standard input. The caller exits the
 * process with the returned code.
 */
import { flushCompileCache } from 'node:module';
import { escapeControlCharacters, EXIT, errorText } from '@flotilla/shared';
import { createLogger, disabledFeatures, type Logger, reserveFileTable } from '@flotilla/shared/runtime';
import { dataDirError, tightenDataDir } from './data-dir.ts';
import { type IssueCertificate, renewDaily, withOwnCertificate } from './own-certificate.ts';
import { removePidFile, writePidFile } from './pid-file.ts';
import { renewalError } from './settings/certificates.ts';
import { CONTROL_CLOSE_MS, STOP_GRACE_MS, WITHDRAW_MAX_MS } from './limits.ts';
import { type ServiceManager, serviceManagerOf } from './service-manager/service-manager.ts';
import type { ResolvedSettings } from './settings/resolve.ts';
import type { NodeSettings } from './settings/types.ts';
import { Supervisor } from './supervisor/supervisor.ts';
import { VERSION } from './version.ts';

const OWNER_ONLY_MASK = 0o077;

/** Resolves with the exit code. `reload` is called on SIGHUP to read the settings again. */
export async function runNode(
  settings: NodeSettings,
  reload?: () => ResolvedSettings,
  issue?: IssueCertificate,
): Promise<number> {
  const error = dataDirError(settings.dataDir);
  if (error === null) return superviseUntilStopped(await withOwnCertificate(settings, issue), reload, issue);
  process.stderr.write(`flotilla: ${error}\n`);
  return EXIT.disk;
}

function superviseUntilStopped(
  settings: NodeSettings,
  reload?: () => ResolvedSettings,
  issue?: IssueCertificate,
): Promise<number> {
  const log = createLogger({ level: settings.logLevel, nodeId: settings.nodeId, thread: 'main' });
  logStart(settings, log);
  restrictPermissions(settings, log);
  const manager = serviceManagerOf(process.env, log);
  const stopMaxMs = settings.drainMs + WITHDRAW_MAX_MS + CONTROL_CLOSE_MS + STOP_GRACE_MS;
  return new Promise((settle) => {
    /** The exit code of the shutdown in progress, or null if the node is not stopping. */
    let stopCode: number | null = null;
    const stop = (exitCode: number, reason: string): void => {
      stopCode = exitCode;
      stopRenewing();
      manager?.stopping(reason, stopMaxMs);
      void supervisor.stop(settings.drainMs).then(() => {
        if (settings.pidFile !== null) removePidFile(settings.pidFile);
        log.info({ exitCode }, 'node stopped');
        settle(exitCode);
      });
    };
    reserveFileTable();
    const supervisor = new Supervisor(settings, log, {
      onStarted(apiUrl) {
        // Write it only now, so that a duplicate process fails without overwriting the file of the running one.
        if (settings.pidFile !== null) writePid(settings.pidFile);
        log.info({ apiUrl }, 'node started');
      },
      onStop: () => onSignal('API request'),
      onWithdrawing(waitMs) {
        const text = `stopping; waiting ${Math.ceil(waitMs / 1_000)} s for routers and resolvers to stop using the node`;
        if (stopCode !== null) manager?.stopping(text, waitMs + stopMaxMs);
      },
      onCondition: (condition) => manager?.condition(condition),
      onFatal(exitCode, message) {
        if (stopCode !== null) return;
        log.fatal({ exitCode }, message);
        // The message may contain untrusted text from another node.
        process.stderr.write(`flotilla: ${escapeControlCharacters(message)}\n`);
        stop(exitCode, message);
      },
    });
    const reloadCredentials = credentialReloader({ supervisor, log, manager, issue });
    const stopRenewing = renewDaily(async () => {
      const current = (): ResolvedSettings => ({ ok: true, settings: supervisor.settings });
      return supervisor.settings.authority === null || (await reloadCredentials(current));
    });
    const writePid = (path: string): void => {
      try {
        writePidFile(path);
      } catch (error) {
        log.error({ path, err: error }, `cannot write the pid file: ${errorText(error)}`);
      }
    };
    const onSignal = (reason: string): void => {
      // A second signal exits immediately, with the same exit code.
      if (stopCode !== null) return settle(stopCode);
      log.info({ reason, drainMs: settings.drainMs }, 'stopping node');
      return stop(EXIT.clean, `stopping; open requests may finish, for at most ${settings.drainMs / 1_000} s`);
    };
    process.on('SIGTERM', onSignal);
    process.on('SIGINT', onSignal);
    process.on('SIGHUP', () => {
      // On a terminal, SIGHUP means that it was closed, so stop the node gracefully.
      if (reload === undefined || process.stdout.isTTY) return onSignal('SIGHUP');
      return void reloadCredentials(reload);
    });
    if (process.env.FLOTILLA_DEBUG === '1') process.on('SIGUSR2', () => supervisor.crashControl());
    if (process.env.FLOTILLA_DEBUG === 'diverge') process.on('SIGUSR2', () => supervisor.divergeControl());
    if (settings.stopOnStdinClose) watchStdin(() => stopCode === null && onSignal('stdin closed'));
    supervisor.start();
    // Frees this thread's copy of its compiled code.
    flushCompileCache();
    manager?.start(() => supervisor.probe());
  });
}

function logStart({ proxyThreads }: NodeSettings, log: Logger): void {
  const nodejs = process.versions.node;
  log.info({ version: VERSION, nodejs, pid: process.pid, proxyThreads }, 'starting node');
  for (const { feature, reason } of disabledFeatures())
    log.warn({ nodejs, path: process.execPath }, `${feature} is disabled: ${reason}`);
}

/** Restricts existing files, and sets the umask so that files created by LevelDB and others are private too. */
function restrictPermissions({ dataDir, exposedFiles }: NodeSettings, log: Logger): void {
  process.umask(OWNER_ONLY_MASK);
  const { closed, open } = tightenDataDir(dataDir);
  if (closed.length > 0) log.warn({ closed }, 'files of this node were readable by other users; permissions corrected');
  if (open.length > 0)
    log.warn({ open }, 'files of this node may be readable by other users; correct their owner or permissions');
  if (exposedFiles.length > 0) log.warn({ files: exposedFiles }, 'all users can read these secrets; run chmod 600');
}

/**
 * Returns a function that switches to the credentials in the settings that it reads, with a new certificate if the
 * node issues its own, and resolves with true on success. Calls run in order, so that a renewal cannot undo a reload.
 */
function credentialReloader(node: {
  readonly supervisor: Supervisor;
  readonly log: Logger;
  readonly manager: ServiceManager | null;
  readonly issue: IssueCertificate | undefined;
}): (read: () => ResolvedSettings) => Promise<boolean> {
  const { supervisor, manager, issue } = node;
  const complete = async (resolved: ResolvedSettings): Promise<ResolvedSettings> => {
    if (!resolved.ok) return resolved;
    try {
      return { ok: true, settings: await withOwnCertificate(resolved.settings, issue, supervisor.settings) };
    } catch (error) {
      return { ok: false, errors: [{ path: 'tlsCaKey', message: `cannot issue a certificate: ${errorText(error)}` }] };
    }
  };
  const run = async (read: () => ResolvedSettings): Promise<boolean> => {
    const resolved = await complete(read());
    let error: string | null = null;
    const apply = (): string | null => (error = renew(supervisor.settings, resolved, node));
    if (manager === null) apply();
    else manager.reload(apply);
    return error === null;
  };
  let last = Promise.resolve(true);
  return (read) => (last = last.then(() => run(read)));
}

/** Reloads tokens and certificates; other settings need a restart. Returns an error message, or null on success. */
function renew(
  before: NodeSettings,
  resolved: ResolvedSettings,
  { supervisor, log }: { readonly supervisor: Supervisor; readonly log: Logger },
): string | null {
  if (!resolved.ok) {
    log.error({ faults: resolved.errors }, 'invalid settings; tokens and certificates were not reloaded');
    return `invalid settings: ${resolved.errors.map(({ path, message }) => `${path}: ${message}`).join('; ')}`;
  }
  const error = transitionError(before, resolved.settings) ?? renewalError(resolved.settings);
  if (error === null) supervisor.renew(resolved.settings);
  else log.error(`tokens and certificates were not reloaded: ${error}`);
  return error;
}

/** Returns why a running node cannot switch to the new settings, or null if it can. */
function transitionError(before: NodeSettings, after: NodeSettings): string | null {
  if (before.apiTokens.length > 0 && after.apiTokens.length === 0)
    return 'the new settings have no API token; to allow access without a token, restart the node';
  for (const [key, what] of [
    ['tls', 'TLS between nodes'],
    ['apiTls', 'TLS of the API'],
  ] as const) {
    if ((before[key] === null) !== (after[key] === null)) return `to turn ${what} on or off, restart the node`;
  }
  return null;
}

function watchStdin(onClose: () => void): void {
  process.stdin.on('close', onClose);
  process.stdin.on('error', onClose);
  process.stdin.resume();
}
