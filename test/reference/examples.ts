/** Reads the examples of the configuration reference. They are not in the schema, which every node keeps in memory. */
import { readdirSync, readFileSync } from 'node:fs';
import { parse } from 'yaml';

const FOLDER = new URL('examples/', import.meta.url);

/** The YAML text for each section, by the path of its object. The top level has the empty path. */
export const EXAMPLES: ReadonlyMap<string, string> = new Map(
  readdirSync(FOLDER).flatMap((file) =>
    Object.entries(parse(readFileSync(new URL(file, FOLDER), 'utf8')) as Record<string, string>),
  ),
);
