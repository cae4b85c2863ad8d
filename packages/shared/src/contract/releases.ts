/** What the proxy threads know about a deployment, and how they recognize a file that a release lacks. */

/** A pool whose servers have different releases. After an interrupted deployment, there can be more than two. */
interface MixedServers {
  readonly type: 'servers';
  readonly pool: string;
  /** The IDs of the servers, grouped by their release. Those that are not listed count as one more group. */
  readonly releases: readonly (readonly string[])[];
  /** The servers that a deployment is draining. They still supply files if no other server has their release. */
  readonly leaving: readonly string[];
}

/** A pool whose routes are being shifted to or from the pool `other`. */
interface MixedPools {
  readonly type: 'pools';
  readonly pool: string;
  readonly other: string;
  /** As `listener/route ID`. */
  readonly routes: readonly string[];
  /** If true, `other` is used only while the route also sends it ordinary requests. */
  readonly needsSplit: boolean;
}

export type MixedReleases = MixedServers | MixedPools;

const IMAGE_PATH = /\.(png|jpe?g|gif|svg|webp|avif|ico)$/i;
export const isFilePath = (path: string): boolean =>
  /\.([cm]?js|css|map|wasm|woff2?|[ot]tf)$/i.test(path) || IMAGE_PATH.test(path);

const SCRIPT_PATH = /\.([cm]?js|css)($|[?#])/i;

interface FileResponse {
  readonly status: number;
  readonly contentType?: string | undefined;
  readonly location?: string | undefined;
}

/**
 * Whether the response to a request for a script, style sheet or image shows that the server lacks the file. Many
 * applications respond to every unknown path with their HTML page, or with a redirect to it.
 */
export function isMissingFile(path: string, { status, contentType = '', location }: FileResponse): boolean {
  if (status === 200) return /^text\/html\b/i.test(contentType);
  const isRedirect = status >= 300 && status < 400 && location !== undefined;
  return status === 404 || (isRedirect && SCRIPT_PATH.test(path) && !SCRIPT_PATH.test(location.split('?')[0] ?? ''));
}

/** Whether a redirect leads to the same page. Its query, its scheme and a final slash may differ. */
export function isSamePage(from: URL, to: URL): boolean {
  const pathOf = ({ pathname }: URL): string => pathname.replace(/\/$/, '');
  return from.hostname === to.hostname && pathOf(from) === pathOf(to);
}
