/** Builds the program with all commands. */
import type { Command } from 'commander';
import { addCommands } from './commands/index.ts';
import { rootCommand } from './root-command.ts';

export const buildProgram = (): Command => rootCommand(addCommands);
