/**
 * Runs the demo: starts all processes, prints the first steps, reports processes that stop or come back, and shuts
 * everything down.
 */
import type { ChildProcess } from 'node:child_process';
import { chmodSync, mkdirSync, writeFileSync } from 'node:fs';
import { EXIT } from '@flotilla/shared';
import { sendRequest } from '@flotilla/shared/runtime';
import { CliError } from '../cli-error.ts';
import { FLOTILLA } from '../invocation.ts';
import { DEMO_POLL_MS, DEMO_REMINDER_MS, DEMO_STOP_MS, DEMO_WATCH_MS } from '../limits.ts';
import { colors, show } from '../output/index.ts';
import { Deadline, poll } from '../wait.ts';
import { greeting } from './greeting.ts';
import type { DemoPart, DemoPlan } from './plan.ts';
import { takenPorts } from './ports.ts';
import { logTail, runningPid, sendSignal, startPart } from './process.ts';

/** Nodes must stop this long before the shutdown deadline, so that backends outlive the nodes that use them. */
const NODES_FIRST_MS = 600;
const EXIT_POLL_MS = 20;

export class Demo {
  readonly #plan: DemoPlan;
  readonly #children = new Map<string, ChildProcess>();
  readonly #parts: readonly DemoPart[];
  #stopping: Promise<void> | null = null;

  constructor(plan: DemoPlan) {
    this.#plan = plan;
    this.#parts = [...plan.backends, ...plan.nodes];
  }

  /** Resolves when all nodes are ready and the greeting has been printed. */
  async start(): Promise<void> {
    const startedMs = performance.now();
    const taken = await takenPorts(this.#plan);
    if (taken.length > 0) {
      throw new CliError(
        EXIT.unavailable,
        `the demo cannot start:\n  ${taken.join('\n  ')}\nStop the processes that use them, or use other ports: ${FLOTILLA} demo --port-offset 1000`,
      );
    }
    this.#writeFiles();
    show(`Starting three backends and three nodes; data is in ${this.#plan.data}`);
    for (const part of this.#parts) this.#launch(part);
    await this.#untilReady(startedMs);
    if (this.#stopping === null) show(greeting(this.#plan, performance.now() - startedMs));
  }

  /** Reports processes that stop or come back, until the demo is stopped. */
  async watch(): Promise<void> {
    const down = new Set<string>();
    const reportChanges = () =>
      Promise.all(
        this.#parts.map(async (part) => {
          if (!down.has(part.id) && this.#ownPids(part).length > 0) return;
          const ready = await isReady(part);
          if (this.#stopping !== null || ready !== down.has(part.id)) return;
          if (ready) {
            down.delete(part.id);
            show(colors.green(`${part.id} is ready again`));
          } else if (runningPid(part) === null) {
            down.add(part.id);
            show(`${colors.yellow(`${part.id} stopped.`)} To start it again: ${colors.bold(part.startLine)}`);
          }
        }),
      );
    await poll(reportChanges, { until: () => this.#stopping !== null, everyMs: DEMO_WATCH_MS });
    await this.#stopping;
  }

  /** Stops all demo processes, including those restarted by hand. A second call kills them immediately. */
  stop(): Promise<void> {
    if (this.#stopping !== null && this.#children.size > 0) this.#signal(this.#parts, 'SIGKILL');
    this.#stopping ??= this.#stopInOrder();
    return this.#stopping;
  }

  #writeFiles(): void {
    const { data, nodes, configFile, config } = this.#plan;
    // Make the settings, logs and data private to the current user.
    process.umask(0o077);
    mkdirSync(data, { recursive: true });
    chmodSync(data, 0o700);
    writeFileSync(
      configFile,
      `# Initial configuration of the demo. To change it, use: ${FLOTILLA} apply FILE\n${config}`,
    );
    for (const node of nodes) writeFileSync(node.settingsFile, node.settings);
  }

  #launch(part: DemoPart): void {
    const child = startPart(part);
    this.#children.set(part.id, child);
    // A process that fails to spawn or loses its pipe is reported later as not ready.
    child.on('error', (error) => show(`${part.id}: ${error.message}`));
    child.stdin?.on('error', () => undefined);
  }

  /** Only the exit of a process fails the start. A time limit would also fail it on a slow or busy machine. */
  async #untilReady(startedMs: number): Promise<void> {
    const waiting = new Set(this.#parts);
    const listUnready = async (): Promise<string[]> => {
      await Promise.all(
        [...waiting].map(async (part) => {
          const ready = await isReady(part);
          if (this.#stopping !== null) return;
          // If the user has already killed the process, `watch` explains how to restart it.
          const child = this.#children.get(part.id);
          if (ready || child?.signalCode) waiting.delete(part);
          else if (child !== undefined && child.exitCode !== null) throw failedStart(part, child);
          if (ready) show(`  ${part.id} is ready (${((performance.now() - startedMs) / 1000).toFixed(1)} s)`);
        }),
      );
      return this.#stopping === null ? [...waiting].map((part) => part.id) : [];
    };
    for (;;) {
      const deadline = new Deadline(DEMO_REMINDER_MS);
      const ids = await poll(listUnready, { until: ({ length }) => length === 0, everyMs: DEMO_POLL_MS, deadline });
      if (ids.length === 0) return;
      show(`  still waiting for ${ids.join(', ')}; logs are in ${this.#plan.data}; Ctrl-C stops the demo`);
    }
  }

  async #stopInOrder(): Promise<void> {
    // If this demo never started because its ports were taken, do not stop the demo that is using them.
    if (this.#children.size === 0) return;
    const deadline = new Deadline(DEMO_STOP_MS);
    this.#signal(this.#plan.nodes, 'SIGTERM');
    await this.#untilGone(this.#plan.nodes, new Deadline(deadline.leftMs - NODES_FIRST_MS));
    this.#signal(this.#plan.backends, 'SIGTERM');
    await this.#untilGone(this.#parts, deadline);
    this.#signal(this.#parts, 'SIGKILL');
  }

  #ownPids(part: DemoPart): number[] {
    const child = this.#children.get(part.id);
    return child?.pid !== undefined && child.exitCode === null && child.signalCode === null ? [child.pid] : [];
  }

  #pids(part: DemoPart): number[] {
    const own = this.#ownPids(part);
    const found = runningPid(part);
    return found === null || own.includes(found) ? own : [...own, found];
  }

  #signal(parts: readonly DemoPart[], signal: NodeJS.Signals): void {
    for (const pid of parts.flatMap((part) => this.#pids(part))) sendSignal(pid, signal);
  }

  async #untilGone(parts: readonly DemoPart[], deadline: Deadline): Promise<void> {
    const pids = (): number[] => parts.flatMap((part) => this.#pids(part));
    await poll(pids, { until: ({ length }) => length === 0, everyMs: EXIT_POLL_MS, deadline });
  }
}

function failedStart(part: DemoPart, child: ChildProcess): CliError {
  return new CliError(
    child.exitCode || EXIT.unavailable,
    `${part.id} did not start (exit code ${child.exitCode}). Its log ends with:\n${logTail(part)}`,
  );
}

/** Avoids `fetch`, which needs more CPU time while the nodes are starting. */
async function isReady({ kind, readyUrl }: DemoPart): Promise<boolean> {
  const request = { method: 'GET', agent: false, signal: AbortSignal.timeout(1_000) } as const;
  const response = await sendRequest(readyUrl, request).catch(() => null);
  // A backend counts as running even after POST /fail.
  return response !== null && (kind === 'backend' || response.status === 200);
}
