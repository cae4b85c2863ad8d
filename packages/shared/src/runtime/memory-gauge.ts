/**
 * Reads how much memory this process may use, and how much of it is left, from its cgroup and its machine. The page
 * cache counts as available, because the kernel reclaims it before it kills a process.
 *
 * Both versions of cgroups report the kernel's objects for open sockets in one figure with its cache of file names and
 * inodes, which can fill the whole limit. So that figure counts only as far as the open sockets explain it.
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

const STAT = 'memory.stat';
/**
 * `used` names the lines of `memory.stat` that the kernel cannot reclaim. `mixed` finds the figure that includes caches,
 * and has upper estimates of its other contents. A machine with both versions uses the first.
 */
const CGROUP_VERSIONS = [
  {
    membership: /^\d+:memory:(\/.*)$/m,
    mount: 'sys/fs/cgroup/memory',
    limits: ['memory.limit_in_bytes'],
    used: /^total_(?:rss|shmem) (\d+)/gm,
    // This is all kernel memory except socket buffers, including page tables and stacks.
    mixed: { file: 'memory.kmem.usage_in_bytes', figure: /^(\d+)/, baseBytes: 8_388_608, socketBytes: 5_120 },
  },
  {
    membership: /^0::(\/.*)$/m,
    mount: 'sys/fs/cgroup',
    limits: ['memory.max', 'memory.high'],
    used: /^(?:anon|shmem|sock|kernel_stack|pagetables|slab_unreclaimable) (\d+)/gm,
    // The inode and the directory entry of a socket are listed as reclaimable, although they are not while it is open.
    mixed: { file: STAT, figure: /^slab_reclaimable (\d+)/m, baseBytes: 0, socketBytes: 1_280 },
  },
] as const;
const FILE_MAX_BYTES = 8_192;

interface Cgroup {
  readonly limits: readonly string[];
  readonly directory: string;
  readonly version: (typeof CGROUP_VERSIONS)[number];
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

  /** `countSockets` is called only if a cgroup sets the limit. */
  read(countSockets: () => number = () => 0): MemoryReading {
    const cgroup = this.#cgroup;
    const limitBytes = cgroup === undefined ? this.#machineBytes : this.#limitOf(cgroup);
    const machineKib = /^MemAvailable: +(\d+)/m.exec(this.#text('proc/meminfo'))?.[1];
    const stat =
      cgroup !== undefined && limitBytes < this.#machineBytes ? this.#text(join(cgroup.directory, STAT)) : '';
    let usedBytes = cgroup === undefined || stat === '' ? 0 : this.#usedBytes(cgroup, stat, countSockets());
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

  #usedBytes({ directory, version: { used, mixed } }: Cgroup, stat: string, socketsCount: number): number {
    const text = mixed.file === STAT ? stat : this.#text(join(directory, mixed.file));
    const mixedBytes = Number(mixed.figure.exec(text)?.[1] ?? 0);
    const kernelBytes = Math.min(mixedBytes, mixed.baseBytes + socketsCount * mixed.socketBytes);
    return stat.matchAll(used).reduce((total, [, bytes]) => total + Number(bytes), kernelBytes);
  }

  /** Returns the process's cgroup and its ancestors. A container may see only its own, at the root of the mount. */
  #cgroups(): Cgroup[] {
    const memberships = this.#text('proc/self/cgroup');
    const found: Cgroup[] = [];
    for (const version of CGROUP_VERSIONS) {
      const { membership, mount, limits } = version;
      for (let path = membership.exec(memberships)?.[1]; path; path = path === '/' ? '' : dirname(path)) {
        const directory = join(mount, path);
        if (this.#text(join(directory, limits[0])) === '') continue;
        found.push({ limits: limits.map((name) => join(directory, name)), directory, version });
      }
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

export function readMemory(countSockets?: () => number): MemoryReading {
  const gauge = new MemoryGauge();
  const reading = gauge.read(countSockets);
  gauge.close();
  return reading;
}
