/**
 * A global setup that gives the pods precedence on the CPUs, as a kubelet does if it manages the cgroups. Otherwise, the
 * pods of all machines together get no more time than one other process group, and nodes lose their addresses.
 */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { missingForPods } from './programs.ts';

const WEIGHT_FACTOR = 10;

export function setup(): (() => void) | undefined {
  if (missingForPods() !== null) return undefined;
  const [file, defaultWeight] = existsSync('/sys/fs/cgroup/cgroup.controllers')
    ? ['/sys/fs/cgroup/k8s.io/cpu.weight', 100]
    : ['/sys/fs/cgroup/cpu/k8s.io/cpu.shares', 1_024];
  mkdirSync(dirname(file), { recursive: true });
  // With cgroup v2, the CPU controller may be disabled.
  if (!existsSync(file)) return undefined;
  const previous = readFileSync(file);
  writeFileSync(file, String(WEIGHT_FACTOR * defaultWeight));
  return () => writeFileSync(file, previous);
}
