/** Lets a test call functions in a process of its own on another machine of a LAN. */
import { type ChildProcess, fork } from 'node:child_process';
import { flushCompileCache } from 'node:module';
import { fileURLToPath } from 'node:url';

/** Arguments and results travel as JSON. An error ends the process. */
type Tasks = Readonly<Record<string, (...args: never[]) => unknown>>;

export class RemoteTasks<T extends Tasks> {
  readonly #child: ChildProcess;
  readonly #pending = new Map<number, (value: never) => void>();
  #next = 1;

  /** `script` must call `serveTasks`. `within` is the command prefix of the machine. */
  constructor(script: URL, [program = '', ...args]: readonly string[]) {
    this.#child = fork(fileURLToPath(script), [], { execPath: program, execArgv: [...args, process.execPath] });
    this.#child.on('message', ({ id, value }: { id: number; value: never }) => {
      this.#pending.get(id)?.(value);
      this.#pending.delete(id);
    });
  }

  get pid(): number | undefined {
    return this.#child.pid;
  }

  run<Name extends keyof T>(task: Name, ...args: Parameters<T[Name]>): Promise<Awaited<ReturnType<T[Name]>>> {
    return new Promise((resolve) => {
      this.#pending.set(this.#next, resolve);
      this.#child.send({ id: this.#next++, task, args });
    });
  }

  end(): void {
    this.#child.kill('SIGKILL');
  }
}

export function serveTasks(tasks: Tasks): void {
  // Node.js saves its compile cache at exit, but tests kill this process, so it is saved now.
  flushCompileCache();
  process.on('disconnect', () => process.exit());
  process.on('message', ({ id, task, args }: { id: number; task: string; args: never[] }) => {
    void Promise.resolve(tasks[task]!(...args)).then((value) => process.send?.({ id, value }));
  });
}
