/** Loads the built files of the dashboard, which the API server serves at `/`. The dashboard is an ordinary API client. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { extname } from 'node:path';

export interface DashboardFile {
  /** The URL path, e.g. `/mark.svg`. */
  readonly path: string;
  readonly type: string;
  readonly body: Buffer;
  /** The body is compressed with gzip, and the path changes whenever the content does. */
  readonly isAsset: boolean;
}

const BUILT = new URL('../dist/', import.meta.url);
const TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.svg': 'image/svg+xml',
};
const NOT_BUILT: DashboardFile = {
  path: '/',
  type: 'text/plain; charset=utf-8',
  body: Buffer.from('The dashboard has not been built. Run `npm run bootstrap`, then restart this node.\n'),
  isAsset: false,
};

/** Reads all files at once, so that an upgrade on disk does not change what a running node serves. */
export function dashboardFiles(): readonly DashboardFile[] {
  // A node must carry traffic even if it was started without the launcher, which builds the dashboard.
  if (!existsSync(BUILT)) return [NOT_BUILT];
  return readdirSync(BUILT, { recursive: true, encoding: 'utf8' }).flatMap((file) => {
    const name = file.replace(/\.gz$/, '');
    const type = TYPES[extname(name)];
    if (type === undefined) return [];
    const path = name === 'index.html' ? '/' : `/${name}`;
    return [{ path, type, body: readFileSync(new URL(file, BUILT)), isAsset: name !== file }];
  });
}
