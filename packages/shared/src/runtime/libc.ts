/**
 * Loads C library functions for the few Linux features that Node.js does not expose. Callers must work without them,
 * because other systems and some builds of Node.js lack `node:ffi`.
 */
import type { FunctionDefinitions, WrappedFunctionsFromDefinitions } from 'node:ffi';

export function libcFunctions<const T extends FunctionDefinitions>(
  definitions: T,
): WrappedFunctionsFromDefinitions<T> | null {
  if (process.platform !== 'linux') return null;
  // Suppress the warning that the module is experimental, since operators cannot act on it.
  const { emitWarning } = process;
  process.emitWarning = () => {};
  try {
    return process.getBuiltinModule('node:ffi').dlopen(null, definitions).functions;
  } catch {
    // This Node.js lacks `node:ffi`, or its permissions do not allow it.
    return null;
  } finally {
    process.emitWarning = emitWarning;
  }
}
