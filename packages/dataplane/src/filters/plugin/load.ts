/**
 * Loads the modules of plug-ins. Loading is synchronous, so that all hooks are known when the first request needs them,
 * even if an earlier filter responds.
 */
import { createRequire } from 'node:module';
import { errorText, type FilterFactory } from '@flotilla/shared';
import { findPlugin, missingPluginText } from '@flotilla/shared/runtime';

/** A failure is cached for this long, so that each request does not read and compile the file again. */
const RETRY_AFTER_MS = 1_000;

type Factory = FilterFactory<unknown>;
type Outcome = { readonly factory: Factory } | { readonly error: unknown; readonly retryAtMs: number };

const load = createRequire(import.meta.url);

/** The plug-ins of one proxy thread. A loaded one stays in use until the thread stops, even if its file changes. */
export class PluginLoader {
  readonly #directory: string | null;
  readonly #outcomes = new Map<string, Outcome>();

  constructor(directory: string | null) {
    this.#directory = directory;
  }

  /** Throws if the plug-in is missing or cannot be loaded. */
  get(name: string, nowMs: number): Factory {
    let outcome = this.#outcomes.get(name);
    if (outcome === undefined || ('error' in outcome && nowMs >= outcome.retryAtMs)) {
      try {
        outcome = { factory: this.#load(name) };
      } catch (error) {
        outcome = { error, retryAtMs: nowMs + RETRY_AFTER_MS };
      }
      this.#outcomes.set(name, outcome);
    }
    if ('error' in outcome) throw outcome.error;
    return outcome.factory;
  }

  #load(name: string): Factory {
    const path = findPlugin(this.#directory, name);
    if (path === null) throw new Error(missingPluginText(this.#directory, name));
    const exported = exportsOf(path);
    // A CommonJS module may export the function itself.
    const factory = typeof exported === 'function' ? exported : (exported as { default?: unknown } | null)?.default;
    if (typeof factory === 'function') return factory as Factory;
    // A file that is being copied is empty at first, and Node.js would cache it as a module without exports.
    Reflect.deleteProperty(load.cache, load.resolve(path));
    throw new Error(`the default export of ${path} must be a function`);
  }
}

function exportsOf(path: string): unknown {
  try {
    return load(path);
  } catch (error) {
    const isAsync = (error as { code?: unknown } | null)?.code === 'ERR_REQUIRE_ASYNC_MODULE';
    if (isAsync) throw new Error(`cannot load ${path}: a plug-in must not use top-level await`, { cause: error });
    throw new Error(`cannot load ${path}: ${errorText(error)}`, { cause: error });
  }
}
