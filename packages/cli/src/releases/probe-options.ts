/** The options with which `deploy` and `shift` choose their probes, and accept intended changes. */
import { type Command, InvalidArgumentError } from 'commander';
import { ACCEPTABLE } from '@flotilla/shared/releases';

export interface ProbeOptions {
  /** Further pages to request, or false to request none. */
  readonly probe?: readonly string[] | false;
  readonly accept?: readonly string[];
}

const isPage = (text: string): boolean => text.startsWith('/') || (/^https?:\/\//.test(text) && URL.canParse(text));

function addPage(text: string, earlier: readonly string[] | boolean | undefined): string[] {
  if (!isPage(text)) throw new InvalidArgumentError('must be a path that starts with /, or an HTTP or HTTPS URL');
  return [...(typeof earlier === 'object' ? earlier : []), text];
}

export function withProbeOptions<C extends Command>(command: C): C {
  const names = [...ACCEPTABLE, 'all'];
  const addAccepted = (text: string, earlier: readonly string[] = []): string[] => {
    if (isPage(text) || names.includes(text)) return [...earlier, text];
    throw new InvalidArgumentError(`must be a path, a URL, or one of ${names.join(', ')}`);
  };
  return command
    .option('--probe <page>', 'another path or URL to request from both releases; repeatable', addPage)
    .option('--no-probe', "request no pages, and skip the app's probes")
    .option(
      '--accept <change>',
      `an intended change: a path or URL, or one of ${names.join(', ')}; repeatable`,
      addAccepted,
    );
}

/** Returns the advice for changes that may be intended, or nothing if there are none. */
export function acceptAdvice(acceptable: readonly string[]): string[] {
  const options = [...new Set(acceptable)].map((text) => `--accept ${/^[\w/.-]+$/.test(text) ? text : `'${text}'`}`);
  return options.length === 0 ? [] : [`If the change is intended, repeat it with ${options.join(' ')}`];
}
