/** Loads the dashboard's static files, which the API server serves at `/`. The dashboard is an ordinary API client. */
import { readdirSync, readFileSync } from 'node:fs';
import { extname } from 'node:path';
import { uplotFiles } from './uplot.ts';

export interface DashboardFile {
  /** The URL path, e.g. `/app.js`. */
  readonly path: string;
  readonly type: string;
  readonly body: string;
}

const PUBLIC = new URL('../public/', import.meta.url);
const TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.svg': 'image/svg+xml',
};

/** Returns all files in `public` that have a known content type, plus the chart library. */
export function dashboardFiles(): readonly DashboardFile[] {
  const own = readdirSync(PUBLIC).flatMap((file) => {
    const type = TYPES[extname(file)];
    if (type === undefined) return [];
    const path = file === 'index.html' ? '/' : `/${file}`;
    return [{ path, type, body: readFileSync(new URL(file, PUBLIC), 'utf8') }];
  });
  return [...own, ...uplotFiles()];
}
