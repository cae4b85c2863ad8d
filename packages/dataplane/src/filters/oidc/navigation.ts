/** Tells page loads, which can visit the provider, from the requests of scripts, which cannot. */
import type { FilterRequest, HeaderEditor } from '@flotilla/shared';

/** Whether a browser shows the response in a window or a frame. */
export function isNavigation({ headers }: FilterRequest): boolean {
  if (isPrefetch(headers)) return false;
  const mode = headers.get('sec-fetch-mode');
  if (mode === 'navigate') return true;
  if (!acceptsPage(headers)) return false;
  // A service worker that passes a page load on with any option changes its mode, but not its other headers.
  if (mode !== undefined) return mode === 'same-origin' && hasPageLoadHeaders(headers);
  // Browsers send Sec-Fetch-Mode only to HTTPS sites and loopback.
  return hasPageLoadHeaders(headers) || headers.get('user-agent')?.startsWith('Mozilla/') !== true;
}

/** Without Sec-Fetch headers, and behind a service worker, frames cannot be told from windows. */
export function isFrame({ headers }: FilterRequest): boolean {
  const destination = headers.get('sec-fetch-dest') ?? 'document';
  return destination !== 'document' && destination !== 'empty';
}

/** The user may never open a page that is prefetched or prerendered. If that fails, the browser loads it as usual. */
export function isPrefetch(headers: HeaderEditor): boolean {
  return ['sec-purpose', 'purpose', 'x-moz'].some((name) => headers.get(name)?.startsWith('prefetch') === true);
}

function acceptsPage(headers: HeaderEditor): boolean {
  return headers.get('accept')?.includes('text/html') === true && headers.get('x-requested-with') !== 'XMLHttpRequest';
}

/** Libraries that fetch HTML, such as Turbo, send neither this header nor the whole Accept value of a page load. */
function hasPageLoadHeaders(headers: HeaderEditor): boolean {
  const accept = headers.get('accept') ?? '';
  return headers.get('upgrade-insecure-requests') === '1' || (accept.includes('xhtml+xml') && accept.includes('*/*'));
}
