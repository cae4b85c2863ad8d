/** Tests the reading of memory limits from files in the formats of /proc and both versions of cgroups. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir, totalmem } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { MemoryGauge } from './memory-gauge.ts';

const STAT = 'anon 300\nfile 600\nsock 100\nshmem 10\nanon_thp 200\nslab_reclaimable 50\nslab_unreclaimable 5\n';

function machine(files: Record<string, string>) {
  const root = mkdtempSync(join(tmpdir(), 'flotilla-gauge-'));
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  };
  write('proc/meminfo', 'MemFree:  1 kB\nMemAvailable:    4 kB\n');
  for (const [path, text] of Object.entries(files)) write(path, text);
  const gauge = new MemoryGauge(root);
  onTestFinished(() => {
    gauge.close();
    rmSync(root, { recursive: true });
  });
  return { gauge, write };
}

it('uses the lowest limit of nested cgroups, and counts socket buffers but not the page cache', () => {
  const { gauge } = machine({
    'proc/self/cgroup': '0::/slice/unit\n',
    'sys/fs/cgroup/slice/unit/memory.max': 'max\n',
    'sys/fs/cgroup/slice/memory.max': '2000\n',
    'sys/fs/cgroup/slice/memory.high': '1000\n',
    'sys/fs/cgroup/slice/memory.stat': STAT,
  });
  expect(gauge.read()).toEqual({ limitBytes: 1_000, availableBytes: 585, socketBytes: 100 });
});

it('finds the version 1 cgroup of a container at the root of the mount', () => {
  const { gauge } = machine({
    'proc/self/cgroup': '4:memory:/docker/abc\n0::/\n',
    'sys/fs/cgroup/memory/memory.limit_in_bytes': '1000\n',
    'sys/fs/cgroup/memory/memory.stat': 'rss 300\ntotal_cache 600\ntotal_rss 300\ntotal_rss_huge 200\n',
  });
  expect(gauge.read()).toEqual({ limitBytes: 1_000, availableBytes: 700, socketBytes: 0 });
});

const MIB = 1_048_576;

it.each<{ version: number; files: Record<string, string>; availableMib: number[] }>([
  {
    version: 1,
    files: {
      'proc/self/cgroup': '4:memory:/\n',
      'sys/fs/cgroup/memory/memory.limit_in_bytes': `${256 * MIB}\n`,
      'sys/fs/cgroup/memory/memory.stat': `total_rss ${100 * MIB}\n`,
      'sys/fs/cgroup/memory/memory.kmem.usage_in_bytes': `${60 * MIB}\n`,
    },
    availableMib: [148, 108, 96],
  },
  {
    version: 2,
    files: {
      'proc/self/cgroup': '0::/\n',
      'sys/fs/cgroup/memory.max': `${256 * MIB}\n`,
      'sys/fs/cgroup/memory.stat': `anon ${100 * MIB}\nslab_reclaimable ${60 * MIB}\nslab_unreclaimable ${6 * MIB}\n`,
    },
    availableMib: [150, 140, 90],
  },
])(
  'counts the kernel memory of open sockets, but not cached inodes, with cgroup v$version',
  ({ files, availableMib }) => {
    const { gauge } = machine({ ...files, 'proc/meminfo': 'MemAvailable: 1000000 kB\n' });
    expect([0, 8_192, 1e6].map((count) => gauge.read(() => count).availableBytes / MIB)).toEqual(availableMib);
  },
);

it('reports the memory of the machine until the cgroup gets a limit', () => {
  const { gauge, write } = machine({
    'proc/self/cgroup': '0::/\n',
    'sys/fs/cgroup/memory.max': 'max\n',
    'sys/fs/cgroup/memory.stat': STAT,
  });
  expect(gauge.read()).toEqual({ limitBytes: totalmem(), availableBytes: 4_096, socketBytes: 0 });
  write('sys/fs/cgroup/memory.max', '500\n');
  expect(gauge.read()).toMatchObject({ limitBytes: 500, availableBytes: 85 });
});
