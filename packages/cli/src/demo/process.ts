/**
 * Manages the demo's child processes. Each runs in its own session, so Ctrl-C reaches only the demo, which stops them
 * in order. Each also exits when its stdin pipe closes, in case the demo is killed.
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { closeSync, openSync, readFileSync, renameSync, statSync } from 'node:fs';
import { basename } from 'node:path';
import { readPidFile } from '@flotilla/node';
import { HERE } from '../invocation.ts';
import { type DemoPart, MAIN } from './plan.ts';

const LOG_MAX_BYTES = 16 * 1024 * 1024;

export function startPart(part: DemoPart): ChildProcess {
  const log = openLog(part.logFile);
  const child = spawn(process.execPath, [...process.execArgv, MAIN, ...part.args, '--stop-on-stdin-close'], {
    cwd: HERE,
    detached: true,
    stdio: ['pipe', log, log],
  });
  closeSync(log);
  return child;
}

function openLog(path: string): number {
  try {
    if (statSync(path).size > LOG_MAX_BYTES) renameSync(path, `${path}.old`);
  } catch {
    // The log file does not exist yet.
  }
  return openSync(path, 'a');
}

/** Returns the pid of the running process, even if it was started by hand, or null if it is not running. */
export function runningPid(part: DemoPart): number | null {
  const pid = readPidFile(part.pidFile);
  return pid !== null && isPartRunning(pid, part) ? pid : null;
}

/** Checks the command line, because a stale pid file may name an unrelated process. */
function isPartRunning(pid: number, part: DemoPart): boolean {
  const command = commandLine(pid);
  return command.includes(basename(MAIN)) && part.args.every((arg) => command.includes(basename(arg)));
}

function commandLine(pid: number): string {
  try {
    // The command line of a zombie is empty.
    return readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' ');
  } catch {
    if (process.platform === 'linux') return '';
    return spawnSync('ps', ['-o', 'command=', '-p', String(pid)], { encoding: 'utf8' }).stdout ?? '';
  }
}

export function sendSignal(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch {
    // The process has exited already.
  }
}

/** Returns the last lines of the process's log, to explain a failed start. */
export function logTail(part: DemoPart, lineCount = 12): string {
  try {
    return readFileSync(part.logFile, 'utf8').trimEnd().split('\n').slice(-lineCount).join('\n');
  } catch {
    return '';
  }
}
