/** The API token of this browser tab. It is kept in session storage, and never appears in a URL. */
import { signal } from '@preact/signals';
import { tabStorage } from '../ui/storage.ts';

/** The page `/docs` reads this key too. */
const KEY = 'flotilla-token';

export const token = signal<string | null>(tabStorage.get(KEY));

export function setToken(value: string | null): void {
  tabStorage.set(KEY, value);
  token.value = value;
}
