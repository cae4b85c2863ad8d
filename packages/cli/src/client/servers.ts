/** Parses the value of `--server`: a comma-separated list of `host:port` pairs or URLs. */

/** The API addresses of a standalone node and of the demo and Compose clusters. */
export const DEFAULT_SERVERS = '127.0.0.1:7400,127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403';

/** Throws if the list is empty or contains an invalid address. */
export function parseServers(text: string): URL[] {
  const servers = text
    .split(',')
    .map((item) => item.trim())
    .filter((item) => item !== '');
  if (servers.length === 0) throw new Error('specify at least one server');
  return servers.map((item) => {
    const url = URL.parse(item.includes('://') ? item : `http://${item}`);
    if (url === null || !['http:', 'https:'].includes(url.protocol) || url.hostname === '') {
      throw new Error(`"${item}" is not HOST:PORT or a URL`);
    }
    return url;
  });
}
