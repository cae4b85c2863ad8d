/** Web storage that never throws. Browsers refuse access if site data is blocked, and writes if the quota is used up. */

export interface SafeStorage {
  get(key: string): string | null;
  /** Null removes the key. Returns false if the browser did not store the value. */
  set(key: string, value: string | null): boolean;
  clear(): void;
}

function safe(storage: () => Storage): SafeStorage {
  return {
    get(key) {
      try {
        return storage().getItem(key);
      } catch {
        return null;
      }
    },
    set(key, value) {
      try {
        if (value === null) storage().removeItem(key);
        else storage().setItem(key, value);
        return true;
      } catch {
        return false;
      }
    },
    clear() {
      try {
        storage().clear();
      } catch {
        // Storage that cannot be accessed has no content.
      }
    },
  };
}

/** Lasts until the tab is closed. */
export const tabStorage = safe(() => sessionStorage);
export const browserStorage = safe(() => localStorage);
