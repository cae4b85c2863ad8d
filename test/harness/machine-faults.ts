/**
 * Injects faults that need support from the machine: clock steps (libfaketime), disk errors (libfiu), slow disks (a
 * small preloaded library that is compiled on demand) and full disks (a small tmpfs, which requires root). Unsupported
 * faults are listed in `missing` and skipped.
 */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const LIBRARIES = ['/usr/lib/x86_64-linux-gnu', '/usr/lib/aarch64-linux-gnu', '/usr/lib', '/usr/local/lib'];
const FAKETIME = LIBRARIES.map((directory) => `${directory}/faketime/libfaketimeMT.so.1`).find(existsSync);
/** libfiu makes libc calls fail, controlled at run time with `fiu-ctrl`. */
const FIU = LIBRARIES.map((directory) =>
  ['fiu_run_preload', 'fiu_posix_preload'].map((name) => `${directory}/fiu/${name}.so`),
);
const SLOW_DISK_SOURCE = fileURLToPath(new URL('./slow-disk.c', import.meta.url));
/** Twice the free space that a node requires to accept writes again, plus room for its store. */
const SMALL_DISK_MIB = 448;
/** The libfiu names of the libc calls that tests can make fail. */
export type DiskCall = 'posix/io/sync/fdatasync' | 'posix/io/sync/fsync' | 'posix/io/dir/rename';

/** Below the node's free space threshold, but enough for it to keep running. */
const LEFT_WHEN_FULL_MIB = 64;

/**
 * Returns the arguments of `env` that run a program with another clock, or null without libfaketime. The `faketime`
 * command is no alternative: it fails if a killed process with the same process ID has left its semaphore behind.
 */
export const clockVariables = (time: string): string[] | null =>
  FAKETIME === undefined ? null : [`LD_PRELOAD=${FAKETIME}`, `FAKETIME=${time}`];

export class MachineFaults {
  readonly #directory: string;
  readonly #mounts: string[] = [];
  readonly #fiu: readonly string[] | undefined;
  readonly #slowDisk: string | null;
  /** Descriptions of the faults that this machine cannot inject. */
  readonly missing: string[] = [];

  constructor(directory: string) {
    this.#directory = directory;
    mkdirSync(directory, { recursive: true });
    this.#fiu =
      spawnSync('fiu-ctrl', ['-h']).error === undefined ? FIU.find((paths) => paths.every(existsSync)) : undefined;
    this.#slowDisk = this.#compile();
    if (FAKETIME === undefined) this.#reportMissing('clock steps: libfaketime is not installed');
    if (this.#slowDisk === null) this.#reportMissing('slow disks: there is no C compiler (cc)');
    if (this.#fiu === undefined) this.#reportMissing('failing disks: libfiu is not installed (Debian: fiu-utils)');
  }

  /** Probes which faults this machine supports, so that suites can skip the others. */
  static probe(): {
    readonly missing: readonly string[];
    readonly hasFailingDisks: boolean;
    readonly hasSmallDisks: boolean;
  } {
    const directory = mkdtempSync(join(tmpdir(), 'flotilla-probe-'));
    const machine = new MachineFaults(directory);
    machine.mountSmallDisk(join(directory, 'disk'));
    machine.close();
    rmSync(directory, { recursive: true });
    const { missing, hasFailingDisks, hasSmallDisks } = machine;
    return { missing, hasFailingDisks, hasSmallDisks };
  }

  get hasClocks(): boolean {
    return FAKETIME !== undefined;
  }

  get hasSlowDisks(): boolean {
    return this.#slowDisk !== null;
  }

  get hasFailingDisks(): boolean {
    return this.#fiu !== undefined;
  }

  get hasSmallDisks(): boolean {
    return this.#mounts.length > 0;
  }

  /** Returns the environment that enables fault injection for a node. No fault is active initially. */
  envOf(id: string): Record<string, string> {
    writeFileSync(this.#file(id, 'clock'), '+0');
    writeFileSync(this.#file(id, 'fsync'), '0');
    return {
      LD_PRELOAD: [this.#slowDisk, FAKETIME, ...(this.#fiu ?? [])].filter(Boolean).join(':'),
      FIU_CTRL_FIFO: this.#file(id, 'fiu'),
      FLOTILLA_TEST_FSYNC: this.#file(id, 'fsync'),
      FAKETIME_TIMESTAMP_FILE: this.#file(id, 'clock'),
      FAKETIME_DONT_FAKE_MONOTONIC: '1',
      FAKETIME_CACHE_DURATION: '1',
      NO_FAKE_STAT: '1',
    };
  }

  /** Like `envOf`, but only enables slow disks, which avoids the overhead of the other libraries. */
  slowDiskEnvOf(id: string): Record<string, string> {
    this.slowDisk(id, 0);
    return { LD_PRELOAD: this.#slowDisk ?? '', FLOTILLA_TEST_FSYNC: this.#file(id, 'fsync') };
  }

  /** Returns the environment and mounts that enable clock steps and slow disks in a container. */
  forContainer(id: string): { readonly environment: Record<string, string>; readonly mounts: readonly string[] } {
    const libraries = [this.#slowDisk, FAKETIME].filter((path) => typeof path === 'string');
    const environment = { ...this.envOf(id), LD_PRELOAD: libraries.join(':') };
    return { environment, mounts: [this.#directory, ...libraries.filter((path) => path === FAKETIME)] };
  }

  /** Offsets the node's wall clock. Its monotonic clock is not affected. */
  stepClock(id: string, offsetSeconds: number): void {
    writeFileSync(this.#file(id, 'clock'), `${offsetSeconds < 0 ? '' : '+'}${offsetSeconds}`);
  }

  /** Adds a delay to each fsync and fdatasync of the node. A delay of 0 removes the fault. */
  slowDisk(id: string, delayMs: number): void {
    writeFileSync(this.#file(id, 'fsync'), String(delayMs));
  }

  /** Blocks each fsync and fdatasync of the node, as a failed network volume does, or lets the blocked calls finish. */
  hangDisk(id: string, hangs: boolean): void {
    this.slowDisk(id, hangs ? -1 : 0);
  }

  /** Makes `call` fail with `errno` in this process. A restart clears the fault. */
  failDisk(id: string, pid: number, call: DiskCall, errno: number): void {
    this.#fiuControl(id, pid, `enable name=${call},failinfo=${errno}`);
  }

  /** Reverses `failDisk` without restarting the process. */
  repairDisk(id: string, pid: number, call: DiskCall): void {
    this.#fiuControl(id, pid, `disable name=${call}`);
  }

  #fiuControl(id: string, pid: number, command: string): void {
    const result = spawnSync('fiu-ctrl', ['-f', this.#file(id, 'fiu'), '-c', command, String(pid)], {
      encoding: 'utf8',
    });
    if (result.status !== 0) throw new Error(`fiu-ctrl: ${result.stdout}${result.stderr}`);
  }

  /** Mounts a small tmpfs on a data directory, if this process has the privileges. */
  mountSmallDisk(dataDirectory: string): void {
    mkdirSync(dataDirectory, { recursive: true });
    const mounted = spawnSync('mount', ['-t', 'tmpfs', '-o', `size=${SMALL_DISK_MIB}m`, 'none', dataDirectory]);
    if (mounted.status === 0) this.#mounts.push(dataDirectory);
    else if (!this.missing.some((line) => line.startsWith('full disks'))) {
      this.#reportMissing('full disks: mounting a small file system needs root');
    }
  }

  /**
   * Fills the disk until `leftMib` remain, by default less than the node's free space threshold. With 0 it fills the
   * last byte. This is asynchronous because it can take seconds, during which this process must keep relaying traffic
   * between the nodes.
   */
  async fillDisk(dataDirectory: string, leftMib = LEFT_WHEN_FULL_MIB): Promise<void> {
    const free = spawnSync('df', ['--output=avail', '-m', dataDirectory], { encoding: 'utf8' });
    const availableMib = Number(free.stdout.trim().split('\n').at(-1));
    const fillMib = Math.max(0, availableMib - leftMib);
    const filler = join(dataDirectory, 'filler');
    const filling =
      leftMib > 0
        ? spawn('fallocate', ['-l', `${fillMib}M`, filler], { stdio: 'ignore' })
        : spawn('dd', ['if=/dev/zero', `of=${filler}`, 'bs=4k'], { stdio: 'ignore' });
    await once(filling, 'close');
  }

  freeDisk(dataDirectory: string): void {
    rmSync(join(dataDirectory, 'filler'), { force: true });
  }

  /** Removes a node's clock offset, disk delay and disk filler. */
  heal(id: string, dataDirectory: string): void {
    this.stepClock(id, 0);
    this.slowDisk(id, 0);
    this.freeDisk(dataDirectory);
  }

  /** Unmounts the small disks. Call this after the nodes have exited. */
  close(): void {
    for (const mount of this.#mounts) spawnSync('umount', ['-l', mount]);
  }

  /** Records an unsupported fault. Throws in a strict run, because leaving out a fault amounts to skipping a test. */
  #reportMissing(reason: string): void {
    if (process.env['FLOTILLA_TEST_STRICT'] === '1') throw new Error(`cannot inject ${reason}`);
    this.missing.push(reason);
  }

  #file(id: string, extension: string): string {
    return join(this.#directory, `${id}.${extension}`);
  }

  #compile(): string | null {
    const library = join(this.#directory, 'slow-disk.so');
    const compiled = spawnSync('cc', ['-shared', '-fPIC', '-O1', '-o', library, SLOW_DISK_SOURCE, '-ldl']);
    return compiled.status === 0 ? library : null;
  }
}
