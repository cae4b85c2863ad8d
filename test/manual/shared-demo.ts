/** One demo for all pages that only change its configuration and backends, because a reset is cheaper than a start. */
import { UNSAVED_FILE } from '@flotilla/shared/apps';
import { stepsOf } from './page.ts';
import { repeatCommand, runCommand, startDemo, waitForDemo } from './run.ts';
import type { Shell } from './shell.ts';

/** Matches commands that use what a reset does not restore: the nodes' processes and files, the members, and the past. */
const BEYOND_RESET = /\.flotilla\/(n\d|cluster)|flotilla (node|voters|audit|history|failures|events)\b|--guard\b/;
const CONFIG_URL = 'http://127.0.0.1:7401/v1/config';

export const canShareDemo = (markdown: string): boolean =>
  !stepsOf(markdown, 'npm').some(({ command }) => BEYOND_RESET.test(command));

/** Other pages only add apps of their own, so a reader can run them one after another. */
export const needsFreshDemo = (markdown: string): boolean => markdown.includes('demo.md#a-fresh-demo');

export class SharedDemo {
  readonly shell: Shell;
  readonly #startCommand: string | undefined;
  #freshConfig: string | undefined;
  #hasOnlyAddedApps = false;

  constructor(shell: Shell, startCommand?: string) {
    this.shell = shell;
    this.#startCommand = startCommand;
  }

  async prepareFor(markdown: string): Promise<void> {
    const onlyAddsApps = !needsFreshDemo(markdown);
    if (!onlyAddsApps || !this.#hasOnlyAddedApps) await this.makeFresh();
    this.#hasOnlyAddedApps = onlyAddsApps;
  }

  /** Starts the demo, or resets it and checks that its configuration, readiness and verdicts are as after the start. */
  async makeFresh(): Promise<void> {
    const readConfig = `curl -fsS ${CONFIG_URL}`;
    if (this.#freshConfig === undefined) {
      await startDemo(this.shell, this.#startCommand);
      this.#freshConfig = await repeatCommand(this.shell, readConfig);
      return;
    }
    await runCommand(this.shell, `curl -fsS -X POST 'http://127.0.0.1:910[1-3]/recover'`);
    // Connections, verdicts, metrics and the state of filters end with their listener or pool.
    await this.#configure('{}');
    await repeatCommand(this.shell, `curl -s -w '\\n' 'http://127.0.0.1:740[1-3]/ready' | grep -c 'no listeners'`, '3');
    await this.#configure(this.#freshConfig);
    // Otherwise the reset would count as an edit, which the cluster file of the next page would undo.
    const applied = `{"file":${JSON.stringify(UNSAVED_FILE)},"document":${this.#freshConfig}}`;
    await this.#configure(applied, 'POST', `${CONFIG_URL}/inputs`);
    await waitForDemo(this.shell);
    await repeatCommand(this.shell, readConfig, this.#freshConfig);
  }

  async #configure(json: string, method = 'PUT', url = CONFIG_URL): Promise<void> {
    const send = `curl -sS --fail-with-body -X ${method} -H 'Content-Type: application/json'`;
    await repeatCommand(this.shell, `${send} '${url}?force=true&changeApps=*&wait=applied' -d '${json}'`);
  }
}
