/** Describes the bugs that tests must detect, and loads their tables. README.md explains how to add one. */
import { readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { mutate } from '@flotilla/simulator';

export const ROOT = join(import.meta.dirname, '../..');
const TABLES = join(import.meta.dirname, 'tables');

export interface Mutation {
  /** What the product does wrong with this change. */
  readonly name: string;
  /** Paths are relative to the repository, and `find` must occur exactly once. A rule with two safeguards needs two. */
  readonly changes: readonly { readonly file: string; readonly find: string; readonly replace: string }[];
  /** Each of these must fail. */
  readonly tests: readonly Tests[];
}

export interface Tests {
  readonly file: string;
  /** A part of the title, which saves the time of the other tests in the file. */
  readonly title?: string;
}

export function mutation(
  name: string,
  file: string,
  [find, replace]: readonly [find: string, replace: string],
  ...tests: readonly [Tests, ...Tests[]]
): Mutation {
  return { name, changes: [{ file, find, replace }], tests };
}

export const AREAS = readdirSync(TABLES).map((file) => basename(file, '.ts'));

export async function tableOf(area: string): Promise<readonly Mutation[]> {
  const table = (await import(`./tables/${area}.ts`)) as { readonly MUTATIONS: readonly Mutation[] };
  return table.MUTATIONS;
}

/** Returns the changed sources by their absolute path. Throws unless each text occurs exactly once. */
export function mutatedSources({ changes }: Mutation): Record<string, string> {
  const byPath = Map.groupBy(changes, ({ file }) => join(ROOT, file));
  return Object.fromEntries([...byPath].map(([path, own]) => [path, mutate(readFileSync(path, 'utf8'), own)]));
}
