/**
 * Locates the node's code. Node.js resolves symbolic links once, so a running process stays in the directory that it
 * started from. An in-place restart resolves them again, to pick up a link that was switched to another version.
 */
import { existsSync, realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

const THREADS = 'packages/node/src/threads';
const OWN_ROOT = fileURLToPath(new URL('../../../../', import.meta.url)).replace(/\/$/, '');

/** The launcher sets this variable to its unresolved path, because it passes only real paths to Node.js. */
const LAUNCHER = 'FLOTILLA_LAUNCHER';
const ENTRY_DEPTH = 'packages/cli/src/main.ts'.split('/').length;
/** The directory next to the launcher that contains the compiled JavaScript of an npm installation. */
const BUILT = 'dist';
/** The launcher of a clone preloads this file, which replaces sources with bundles. */
const LOADER = '.tools/use-bundles.mjs';

export interface CodeLinks {
  readonly launcher: string | undefined;
  /** `process.argv[1]`, the fallback if the launcher is unknown. */
  readonly entry: string | undefined;
}

const linksOfProcess = (): CodeLinks => ({ launcher: process.env[LAUNCHER], entry: process.argv[1] });

export class CodeLocation {
  #root = OWN_ROOT;
  readonly #follow: () => string | null;

  constructor(links: CodeLinks = linksOfProcess()) {
    const candidates = [() => codeForLauncher(rootOf(links.launcher, 1)), () => rootOf(links.entry, ENTRY_DEPTH)];
    // An inherited variable may refer to a different clone, so use only a path that resolves to the running code.
    this.#follow = candidates.find((find) => find() === OWN_ROOT) ?? (() => OWN_ROOT);
  }

  /** The directory that contains `packages`. */
  get root(): string {
    return this.#root;
  }

  thread(name: 'control-thread' | 'proxy-thread'): URL {
    return entryIn(this.#root, name);
  }

  /** After a switch, threads must not inherit the loader of the first directory, which the operator may delete. */
  threadOptions(): { readonly execArgv?: string[] } {
    if (this.#root === OWN_ROOT || !process.execArgv.some((flag) => flag.endsWith(LOADER))) return {};
    const loader = join(this.#root, LOADER);
    return { execArgv: existsSync(loader) ? [`--require=${loader}`] : [] };
  }

  /** Resolves the links again. Returns null on success, or the reason why the previous directory stays in use. */
  renew(): string | null {
    const root = this.#follow();
    if (root === this.#root) return null;
    if (root === null) return 'the path that this node was started with no longer exists';
    if (!isSetUp(root))
      return `${root} is not set up; run ${join(root, 'flotilla')} --version, which installs its dependencies`;
    this.#root = root;
    return null;
  }
}

const isBuilt = (root: string): boolean => existsSync(join(root, THREADS, 'control-thread.js'));

/** An npm installation always includes its dependencies, but a clone needs `node_modules`. */
const isSetUp = (root: string): boolean =>
  isBuilt(root) || (existsSync(join(root, THREADS, 'control-thread.ts')) && existsSync(join(root, 'node_modules')));

const entryIn = (root: string, name: string): URL =>
  pathToFileURL(join(root, THREADS, `${name}.${isBuilt(root) ? 'js' : 'ts'}`));

/** Returns the code directory for a launcher's directory. A clone runs its sources even if it also contains a build. */
function codeForLauncher(launcher: string | null): string | null {
  if (launcher === null || existsSync(join(launcher, 'packages'))) return launcher;
  const built = join(launcher, BUILT);
  return isBuilt(built) ? built : launcher;
}

function rootOf(path: string | undefined, depth: number): string | null {
  if (path === undefined) return null;
  try {
    let root = realpathSync(path);
    for (let up = 0; up < depth; up++) root = dirname(root);
    return root;
  } catch {
    // The path does not exist now, but it may at the next restart.
    return null;
  }
}
