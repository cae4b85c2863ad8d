/**
 * A cross-process lock, implemented as a directory. The directory is renamed into place with its owner file already
 * inside, so a lock always has an owner, and the rename fails if the lock is held. The holder touches the directory
 * regularly, so a stale lock is recognized by its age, even if the holder was in another pid namespace.
 */
import { mkdirSync, readFileSync, renameSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';

const HEARTBEAT_MS = 2_000;
const STALE_AFTER_MS = 30_000;
const POLL_MS = 250;
/** Error codes of rename if the lock is already held. */
const TAKEN = new Set(['ENOTEMPTY', 'EEXIST']);

const pause = (ms) => new Promise((wake) => setTimeout(wake, ms));

function tryTake(directory) {
  const own = `${directory}.${process.pid}`;
  mkdirSync(own, { recursive: true });
  writeFileSync(join(own, 'owner.json'), JSON.stringify({ pid: process.pid, host: hostname() }));
  try {
    renameSync(own, directory);
    return true;
  } catch (error) {
    rmSync(own, { recursive: true, force: true });
    if (TAKEN.has(error.code)) return false;
    throw error;
  }
}

/**
 * Renames the lock before deleting it. Otherwise it would briefly be an empty directory, which another process could
 * take.
 */
function release(directory) {
  const aside = `${directory}.released-${process.pid}`;
  try {
    renameSync(directory, aside);
    rmSync(aside, { recursive: true, force: true });
  } catch (error) {
    // Another process took over the lock and has already released it.
    if (error.code !== 'ENOENT') throw error;
  }
}

function isAlive(pid) {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return error.code === 'EPERM';
  }
}

function holderOf(directory) {
  try {
    return JSON.parse(readFileSync(join(directory, 'owner.json'), 'utf8'));
  } catch {
    return undefined;
  }
}

function isStale(directory) {
  const holder = holderOf(directory);
  if (holder?.host === hostname() && !isAlive(holder.pid)) return true;
  try {
    return Date.now() - statSync(directory).mtimeMs > STALE_AFTER_MS;
  } catch {
    return false;
  }
}

/**
 * Removes a stale lock by rename, so that only one waiter succeeds. If another waiter was faster and this moved its
 * fresh lock, the lock is put back.
 */
function discard(directory, stalePid) {
  const aside = `${directory}.stale-${process.pid}`;
  try {
    renameSync(directory, aside);
    if (holderOf(aside)?.pid !== stalePid) return renameSync(aside, directory);
    rmSync(aside, { recursive: true, force: true });
  } catch (error) {
    // The lock is already gone, or a third process acquired it before it could be put back.
    if (error.code !== 'ENOENT' && !TAKEN.has(error.code)) throw error;
  }
  return undefined;
}

/** Runs `work` while holding the lock. Waits for the lock as long as its holder is alive. */
export async function withLock(directory, log, work) {
  let hasLogged = false;
  while (!tryTake(directory)) {
    const stalePid = holderOf(directory)?.pid;
    if (isStale(directory)) {
      discard(directory, stalePid);
      continue;
    }
    if (!hasLogged) log(`waiting for process ${holderOf(directory)?.pid ?? '?'} to finish the setup`);
    hasLogged = true;
    await pause(POLL_MS);
  }
  const heartbeat = setInterval(() => {
    try {
      utimesSync(directory, new Date(), new Date());
    } catch {
      // Another process took over the lock as stale, e.g. after a suspend. The work is still safe, because it uses
      // renames.
    }
  }, HEARTBEAT_MS);
  try {
    return await work();
  } finally {
    clearInterval(heartbeat);
    release(directory);
  }
}
