/** `flotilla sites`, and what `status` and `explain` show of the sites. */
export { sitesCommand } from './commands.ts';
export { readSites } from './follow.ts';
export { choiceText, sitesRow } from './text.ts';
