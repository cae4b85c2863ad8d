/** Copies the sources as a careful maintainer would have them: from an archive, with umask 077, for a pre-release. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { VERSION as OWN_VERSION_WITH_COMMIT } from '@flotilla/node';
import manifest from '../../package.json' with { type: 'json' };
import { REPOSITORY } from '../harness/process.ts';

export const FINAL_VERSION = manifest.version.replace(/-.*/, '');
export const VERSION = `${FINAL_VERSION}-rc.1`;
export const COMMIT = OWN_VERSION_WITH_COMMIT.split('+')[1] ?? '';
/** A file that does not belong to the project, and must not be in an artifact. */
export const STRAY_FILE = 'packages/node/.env';

export function copySources(directory: string): void {
  mkdirSync(directory);
  const script = `umask 077
    git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - |
      tar -x --no-same-permissions -C "$1"`;
  execFileSync('sh', ['-ec', script, 'sh', directory], { cwd: REPOSITORY });
  writeFileSync(join(directory, 'package.json'), JSON.stringify({ ...manifest, version: VERSION }, null, 2));
  writeFileSync(join(directory, 'CHANGELOG.md'), `## ${VERSION} (2030-01-01)\n`);
  writeFileSync(join(directory, 'COMMIT'), COMMIT);
  writeFileSync(join(directory, STRAY_FILE), 'TOKEN=private');
}
