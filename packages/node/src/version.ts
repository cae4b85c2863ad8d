/**
 * The version of this build: the package version plus the commit if it is known, as in `0.9.0+2db424c`. Members report
 * it, so that operators can track an upgrade.
 */
import { fileURLToPath } from 'node:url';
import manifest from '../../../package.json' with { type: 'json' };
import { commitOf } from './commit.ts';

const commit = commitOf(fileURLToPath(new URL('../../../', import.meta.url)));

export const VERSION: string = commit === null ? manifest.version : `${manifest.version}+${commit}`;
