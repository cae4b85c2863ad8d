/**
 * Container health check, because the image has neither curl nor wget. Exits with 0 for a 2xx response, otherwise 1.
 *
 * The argument is either a full URL or a path (`/live`, `/ready`). A path is requested from the node in this container,
 * using the API address and TLS mode from its settings.
 */
import { readFileSync } from 'node:fs';
import { request as requestHttp } from 'node:http';
import { request as requestHttps } from 'node:https';

const [target = '/live'] = process.argv.slice(2);
const url = target.startsWith('/') ? new URL(target, await ownApi()) : new URL(target);
const request = url.protocol === 'https:' ? requestHttps : requestHttp;
// Skip certificate verification: it names the node's public address, not the local one, and nothing secret is sent.
request(url, { rejectUnauthorized: false }, ({ statusCode = 0 }) => {
  process.exit(statusCode >= 200 && statusCode <= 299 ? 0 : 1);
})
  .on('error', (error) => {
    process.stderr.write(`${url}: ${error.message}\n`);
    process.exit(1);
  })
  .end();

/** Returns the base URL of the node's API, from its settings file, environment and flags. */
async function ownApi() {
  // Imported lazily, because a check by URL needs no settings.
  const { formatHostPort } = await import('../packages/shared/src/net/host-port.ts');
  const { isWildcard } = await import('../packages/shared/src/net/bind-address.ts');
  const { parseEndpoint } = await import('../packages/node/src/settings/addresses.ts');
  const { collectSettings } = await import('../packages/node/src/settings/sources.ts');
  const { isOn } = await import('../packages/node/src/settings/definitions.ts');
  const { config: file, ...flags } = flagsOfNode();
  const given = collectSettings({ file, environment: process.env, flags }, []);
  const hasTls = (given.apiTlsCert ?? given.tlsCaKey) !== undefined || isOn(given.tlsFromSecret?.text);
  const { host, port } = parseEndpoint(given.apiListen?.text ?? '') ?? { host: '127.0.0.1', port: 7400 };
  const reachable = isWildcard(host) ? { '0.0.0.0': '127.0.0.1', '::': '::1' }[host] : host;
  return `${hasTls ? 'https' : 'http'}://${formatHostPort({ host: reachable, port })}`;
}

/** Reads the node's flags from PID 1, which is either the node or an init process with the same arguments. */
function flagsOfNode() {
  const words = readFileSync('/proc/1/cmdline', 'utf8').split('\0');
  const valueOf = (flag) => {
    const at = words.findIndex((word) => word === flag || word.startsWith(`${flag}=`));
    return words[at] === flag ? words[at + 1] : words[at]?.slice(flag.length + 1);
  };
  return {
    config: valueOf('--config'),
    apiListen: valueOf('--api-listen'),
    apiTlsCert: valueOf('--api-tls-cert'),
    tlsCaKey: valueOf('--tls-ca-key'),
    tlsFromSecret: words.includes('--tls-from-secret') || undefined,
  };
}
