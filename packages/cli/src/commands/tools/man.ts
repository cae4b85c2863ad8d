/** `flotilla man`: prints the manual page. The Debian package ships this output. */
import type { Command } from 'commander';
import { CliCommand } from '../../cli-command.ts';
import { show } from '../../output/index.ts';

export function manCommand(program: Command): Command {
  return new CliCommand('man', 'Print the manual page in roff format')
    .action(async () => {
      const { manPage } = await import('../../man-page.ts');
      show(manPage(program));
    })
    .examples('man | man -l -', 'man > ~/.local/share/man/man1/flotilla.1');
}
