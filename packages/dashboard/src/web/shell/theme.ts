/** The color theme. `auto` follows the operating system. */
import { effect, signal } from '@preact/signals';
import { browserStorage } from '../ui/storage.ts';

const KEY = 'flotilla-theme';
const THEMES = ['auto', 'light', 'dark'] as const;

export const theme = signal(THEMES.find((name) => name === browserStorage.get(KEY)) ?? 'auto');

export function nextTheme(): void {
  theme.value = THEMES[(THEMES.indexOf(theme.peek()) + 1) % THEMES.length] ?? 'auto';
  browserStorage.set(KEY, theme.peek());
}

effect(() => {
  document.documentElement.dataset['theme'] = theme.value;
});
