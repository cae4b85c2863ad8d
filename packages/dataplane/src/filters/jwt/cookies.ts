/** Hides credentials in cookies from the backend. */
import type { HeaderEditor } from '@flotilla/shared';
import { consumeCookies } from '../../filter/identity.ts';

export function removeCookies(headers: HeaderEditor, isRemoved: (pair: string) => boolean): void {
  consumeCookies({ headers }, isRemoved);
}
