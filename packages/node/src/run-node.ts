/**
 * Runs a node until it stops: the supervisor, signal handling, the PID file and standard input. The caller exits the
 * process with the returned code.
 */
import { flushCompileCache } from 'node:module';
import { isatty } from 'node:tty';
import { exitImmediately, reserveFileTable } from '@flotilla/native';
import { escapeControlCharacters, EXIT, errorText } from '@flotilla/shared';
import { createLogger, type Logger } from '@flotilla/shared/runtime';
import { disabledFeatures } from './disabled-features.ts';
import { dataDirError, tightenDataDir } from './data-dir.ts';
import { type Issuer, publishAuthority, renewDaily, withOwnCertificate } from './own-certificate.ts';
import { removePidFile, writePidFile } from './pid-file.ts';
import { type ReadSettings, Reloader } from './reloader.ts';
import { CONTROL_CLOSE_MS, STOP_GRACE_MS, WITHDRAW_MAX_MS } from './limits.ts';
import { openReloadResult, serviceManagerOf } from './service-manager/index.ts';
import { type NodeSettings, warnOfMalformedTokens } from './settings/index.ts';
import { Supervisor } from './supervisor/index.ts';
import { setCollectorFlags, shrinkMainHeapLater } from './threads/index.ts';
import { VERSION } from './version.ts';

const OWNER_ONLY_MASK = 0o077;
/** The terminal of a container's main process (`docker run --tty`, also with `--init`) is never closed. */
const IS_INTERACTIVE = isatty(1) && process.pid !== 1 && process.ppid !== 1;

/** Resolves with the exit code. `reload` is called on SIGHUP to read the settings again. */
export async function runNode(settings: NodeSettings, reload?: ReadSettings, issuer?: Issuer): Promise<number> {
  const error = dataDirError(settings.dataDir);
  if (error === null) return superviseUntilStopped(await withOwnCertificate(settings, issuer), reload, issuer);
  process.stderr.write(`flotilla: ${error}\n`);
  return EXIT.disk;
}

function superviseUntilStopped(settings: NodeSettings, reload?: ReadSettings, issuer?: Issuer): Promise<number> {
  const log = createLogger({ level: settings.logLevel, nodeId: settings.nodeId, thread: 'main' });
  logStart(settings, log);
  restrictPermissions(settings, log);
  void publishAuthority(settings, log);
  warnOfMalformedTokens(settings.apiTokens, log);
  const manager = serviceManagerOf(process.env, log);
  const stopMaxMs = settings.drainMs + WITHDRAW_MAX_MS + CONTROL_CLOSE_MS + STOP_GRACE_MS;
  return new Promise((settle) => {
    /** The exit code of the shutdown in progress, or null if the node is not stopping. */
    let stopCode: number | null = null;
    const stop = (exitCode: number, reason: string, shouldLeave = false): void => {
      stopCode = exitCode;
      stopRenewing();
      manager?.stopping(reason, stopMaxMs);
      void supervisor.stop(settings.drainMs, shouldLeave).then((isComplete) => {
        // The PID file stays after an incomplete stop, because it may be on the disk that hangs.
        if (!isComplete) abandonThreads(log);
        else if (settings.pidFile !== null) removePidFile(settings.pidFile);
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
      async readSettings(options) {
        if (options.reload && stopCode === null) await reloader.reload();
        return reloader.inspect();
      },
      onFatal(exitCode, message) {
        if (stopCode !== null) return;
        log.fatal({ exitCode }, message);
        // The message may contain untrusted text from another node.
        process.stderr.write(`flotilla: ${escapeControlCharacters(message)}\n`);
        stop(exitCode, message);
      },
    });
    const reloader: Reloader = new Reloader({
      supervisor,
      log,
      manager,
      issuer,
      read: reload ?? (() => ({ ok: true, settings })),
    });
    const stopRenewing = renewDaily(() => reloader.renewCertificate());
    const writePid = (path: string): void => {
      try {
        writePidFile(path);
      } catch (error) {
        log.error({ path, err: error }, `cannot write the pid file: ${errorText(error)}`);
      }
    };
    const onSignal = (reason: string): void => {
      // A second signal exits immediately, with the same exit code.
      if (stopCode !== null) {
        process.once('exit', exitImmediately);
        return settle(stopCode);
      }
      log.info({ reason, drainMs: settings.drainMs }, 'stopping node');
      const shouldLeave = settings.leaveOnTerminate && reason === 'SIGTERM';
      return stop(
        EXIT.clean,
        `stopping; open requests may finish, for at most ${settings.drainMs / 1_000} s`,
        shouldLeave,
      );
    };
    process.on('SIGTERM', onSignal);
    process.on('SIGINT', onSignal);
    process.on('SIGHUP', () => {
      // On a terminal, SIGHUP means that it was closed, so stop the node gracefully.
      if (reload === undefined || IS_INTERACTIVE) return onSignal('SIGHUP');
      supervisor.reopenAccessLog();
      const report = openReloadResult(log);
      return void reloader.reload().then(() => report(supervisor.settings.reloadError ?? null));
    });
    // The unit waits for results only if the file exists.
    openReloadResult(log)(null);
    if (process.env.FLOTILLA_DEBUG === '1') process.on('SIGUSR2', () => supervisor.crashControl());
    if (process.env.FLOTILLA_DEBUG === 'diverge') process.on('SIGUSR2', () => supervisor.divergeControl());
    if (settings.stopOnStdinClose) watchStdin(() => stopCode === null && onSignal('stdin closed'));
    setCollectorFlags();
    shrinkMainHeapLater();
    supervisor.start();
    // Frees this thread's copy of its compiled code.
    flushCompileCache();
    manager?.start(() => supervisor.probe());
  });
}

/** Node.js waits for pending file operations when it exits. Skipping that is as safe for the store as a crash. */
function abandonThreads(log: Logger): void {
  log.warn('a thread does not stop, probably because a disk hangs; exiting without waiting for it');
  process.once('exit', (code) => {
    exitImmediately(code);
    process.kill(process.pid, 'SIGKILL');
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

function watchStdin(onClose: () => void): void {
  process.stdin.on('close', onClose);
  process.stdin.on('error', onClose);
  process.stdin.resume();
}
