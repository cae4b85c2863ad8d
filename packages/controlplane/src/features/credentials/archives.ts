/**
 * Keeps every encryption key and cluster secret in an archive beside its file. Old ones decrypt old backups, and the new
 * one survives a tool that restores the previous content of the file.
 */
import { existsSync } from 'node:fs';
import { archivePath, errorText, FlotillaError } from '@flotilla/shared';
import { readTextFile } from '@flotilla/shared/runtime';
import type { Credentials } from '../../ports.ts';
import { replaceFile } from './files.ts';
import { FORMATS } from './formats.ts';

type ArchivedKind = 'key' | 'secret';

export async function archive(file: string, kind: ArchivedKind, texts: readonly string[]): Promise<void> {
  const { split, join } = FORMATS[kind];
  const all = [...texts, readArchive(file)].filter((text) => text !== '');
  await replaceFile(archivePath(file), join([...new Set(all.flatMap(split))]));
}

/** Returns the text of each archive, which is empty if there is none. */
export function readArchives({ sources }: Credentials): Record<ArchivedKind, string> {
  return { key: readArchive(sources?.key.files[0]), secret: readArchive(sources?.secret.files[0]) };
}

function readArchive(file: string | undefined): string {
  if (file === undefined || !existsSync(archivePath(file))) return '';
  try {
    return readTextFile(archivePath(file)).text;
  } catch (error) {
    throw new FlotillaError('CONFLICT', `the member cannot read ${archivePath(file)}: ${errorText(error)}`, {
      hint: "Let the service's user read that file, or move it away. Then repeat the command.",
    });
  }
}
