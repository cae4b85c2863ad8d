/**
 * Reads how much memory this process may use, and how much of it is left, from its cgroup and its machine. The page
 * cache counts as available, because the kernel reclaims it before it kills a process.
 */
import { closeSync, openSync, readSync } from 'node:fs';
import { totalmem } from 'node:os';
import { dirname, join } from 'node:path';

export interface MemoryReading {
  readonly limitBytes: number;
  readonly availableBytes: number;
  /** The kernel's socket buffers, if they count toward the limit of a cgroup. */
  readonly socketBytes: number;
}

/** `used` names the lines of `memory.stat` that the kernel cannot reclaim. A machine with both versions uses the first. */
const CGROUP_VERSIONS = [
  {
    membership: /^\d+:memory:(\/.*)$/m,
    mount: 'sys/fs/cgroup/memory',
    limits: ['memory.limit_in_bytes'],
    used: /^total_(?:rss|shmem) (\d+)/gm,
  },
  {
    membership: /^0::(\/.*)$/m,
    mount: 'sys/fs/cgroup',
    limits: ['memory.max', 'memory.high'],
    used: /^(?:anon|shmem|sock|kernel_stack|pagetables|slab_unreclaimable) (\d+)/gm,
  },
] as const;
const FILE_MAX_BYTES = 8_192;

interface Cgroup {
  readonly limits: readonly string[];
  readonly stat: string;
  readonly used: RegExp;
}

export class MemoryGauge {
  readonly #root: string;
  readonly #machineBytes = totalmem();
  readonly #buffer = Buffer.alloc(FILE_MAX_BYTES);
  /** Files stay open, because a node that is short of memory may have no descriptors left either. */
  readonly #files = new Map<string, number>();
  readonly #cgroup: Cgroup | undefined;

  constructor(root = '/') {
    this.#root = root;
    [this.#cgroup] = this.#cgroups().sort((a, b) => this.#limitOf(a) - this.#limitOf(b));
    this.close();
  }

  read(): MemoryReading {
    const cgroup = this.#cgroup;
    const limitBytes = cgroup === undefined ? this.#machineBytes : this.#limitOf(cgroup);
    const machineKib = /^MemAvailable: +(\d+)/m.exec(this.#text('proc/meminfo'))?.[1];
    const stat = cgroup !== undefined && limitBytes < this.#machineBytes ? this.#text(cgroup.stat) : '';
    let usedBytes = 0;
    if (cgroup !== undefined) for (const [, bytes] of stat.matchAll(cgroup.used)) usedBytes += Number(bytes);
    if (stat === '' && machineKib === undefined) usedBytes = residentBytes();
    return {
      limitBytes,
      availableBytes: Math.max(0, Math.min(limitBytes - usedBytes, Number(machineKib ?? Infinity) * 1_024)),
      socketBytes: Number(/^sock (\d+)/m.exec(stat)?.[1] ?? 0),
    };
  }

  close(): void {
    for (const fd of this.#files.values()) closeSync(fd);
    this.#files.clear();
  }

  /** Returns the process's cgroup and its ancestors. A container may see only its own, at the root of the mount. */
  #cgroups(): Cgroup[] {
    const memberships = this.#text('proc/self/cgroup');
    const found: Cgroup[] = [];
    for (const { membership, mount, limits, used } of CGROUP_VERSIONS)
      for (let path = membership.exec(memberships)?.[1]; path; path = path === '/' ? '' : dirname(path)) {
        const directory = join(mount, path);
        if (this.#text(join(directory, limits[0])) === '') continue;
        found.push({ limits: limits.map((name) => join(directory, name)), stat: join(directory, 'memory.stat'), used });
      }
    return found;
  }

  #limitOf({ limits }: Cgroup): number {
    return Math.min(this.#machineBytes, ...limits.map((path) => Number(this.#text(path)) || Infinity));
  }

  #text(path: string): string {
    try {
      const fd = this.#files.get(path) ?? openSync(join(this.#root, path), 'r');
      this.#files.set(path, fd);
      return this.#buffer.toString('utf8', 0, readSync(fd, this.#buffer, 0, FILE_MAX_BYTES, 0));
    } catch {
      // Only Linux has these files, and a sandbox may hide them.
      return '';
    }
  }
}

function residentBytes(): number {
  try {
    return process.memoryUsage.rss();
  } catch {
    // On Linux, the call needs a free descriptor.
    return 0;
  }
}

export function readMemory(): MemoryReading {
  const gauge = new MemoryGauge();
  const reading = gauge.read();
  gauge.close();
  return reading;
}
