/**
 * Preloaded through NODE_OPTIONS: if `bundle.ts` has bundled the entry point of a process or thread, it runs the bundle instead.
 * Plain JavaScript, because the launcher also starts the machine's own Node.js, which may be too old for types and for hooks.
 */
import { existsSync } from 'node:fs';
import module from 'node:module';

const ROOT = new URL('../../', import.meta.url).href;

const hooks = module.registerHooks?.({
  resolve(specifier, context, nextResolve) {
    // Only the first module is an entry point.
    hooks.deregister();
    const bundle = specifier.startsWith(ROOT) ? `${ROOT}.tools/bundles/${specifier.slice(ROOT.length)}.mjs` : null;
    return nextResolve(bundle !== null && existsSync(new URL(bundle)) ? bundle : specifier, context);
  },
});
