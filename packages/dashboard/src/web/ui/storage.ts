/** Web storage that never throws. Browsers refuse access if site data is blocked, and writes if the quota is used up. */

function safe(storage: () => Storage) {
  function attempt<T>(action: (available: Storage) => T, fallback: T): T {
    try {
      return action(storage());
    } catch {
      return fallback;
    }
  }
  return {
    get: (key: string): string | null => attempt((available) => available.getItem(key), null),
    /** Null removes the key. Returns false if the browser did not store the value. */
    set: (key: string, value: string | null): boolean =>
      attempt((available) => {
        if (value === null) available.removeItem(key);
        else available.setItem(key, value);
        return true;
      }, false),
    clear: (): void => attempt((available) => available.clear(), undefined),
  };
}

/** Lasts until the tab is closed. */
export const tabStorage = safe(() => sessionStorage);
export const browserStorage = safe(() => localStorage);
