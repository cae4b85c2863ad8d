/** Translates system error codes of failed connections into short, readable descriptions. */
import { errorText } from '@flotilla/shared';

export function networkErrorText(error: unknown): string {
  const code = (error as NodeJS.ErrnoException | null)?.code;
  switch (code) {
    case 'ECONNREFUSED':
      return 'connection refused';
    case 'ECONNRESET':
      return 'connection reset';
    case 'EHOSTUNREACH':
    case 'ENETUNREACH':
      return 'host unreachable';
    case 'ENOTFOUND':
    case 'EAI_AGAIN':
      return 'name not found';
    default:
      return code === undefined ? errorText(error) : `${code}: ${errorText(error)}`;
  }
}
