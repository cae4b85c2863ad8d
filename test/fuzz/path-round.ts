/**
 * Fuzzes the spelling of paths and field names against routes that depend on them. Each forwarded request is
 * interpreted as different servers would: with or without decoding `%2F`, converting backslashes, stripping parameters
 * and merging slashes. In no interpretation may it escape its route's path or carry a field that the route removes.
 */
import { connect } from 'node:net';
import { routeTo } from '@flotilla/dataplane/testing';
import type { RouteSpec } from '@flotilla/shared';
import type { SeededRandom } from '../harness/random.ts';
import { ReferenceFixture } from './reference-fixture.ts';
import type { ParsedRequest } from './reference.ts';
import { clientAddress, difference } from './round.ts';
import type { Outcome, Round } from './round.ts';

const PLAIN = ['app', 'admin', 'tenant', 'x', '/', '/', '/', '/'];
const TOKENS: Readonly<Record<string, readonly string[]>> = {
  none: PLAIN,
  dots: ['..', '.', '%2e', '%2E', '/../', '/./'],
  slashes: ['//', '%2f', '%2F', '\\', '%5c', '%5C'],
  parameters: [';', ';x=1', '%3b', ';/'],
  escapes: ['%61dmin', '%61pp', '%41', '%25', '%252e', '%00', '%', '%zz'],
  queries: ['?', '?/../admin'],
};
/** Spellings of a field that both the client and the route set. Its value shows which of them did. */
const SPELLINGS = ['X-Route', 'X_Route', 'x.route', 'x-ROUTE', 'X_route', 'X~Route'];

function route(prefix: string | null, name: string, rewritten: string | null = null): RouteSpec {
  const plain = routeTo('app', { pathPrefix: prefix });
  const request = { set: [{ name: 'X-Route', value: name }], remove: [] };
  return { ...plain, rewrite: { pathPrefix: rewritten, host: null }, headers: { ...plain.headers, request } };
}

const ROUTES = [route('/app', 'app', '/tenant'), route('/admin', 'admin'), route(null, 'rest')];

export async function startPathRound(): Promise<Round> {
  const fixture = await ReferenceFixture.start({ routes: ROUTES });

  async function run(random: SeededRandom): Promise<Outcome> {
    fixture.reset();
    const kinds = [random.pick(Object.keys(TOKENS)), random.pick(Object.keys(TOKENS))];
    const tokens = [...PLAIN, ...kinds.flatMap((kind) => TOKENS[kind] ?? [])];
    const target = `/${Array.from({ length: random.integer(1, 9) }, () => random.pick(tokens)).join('')}`;
    const text = `GET ${target} HTTP/1.1\r\nHost: a\r\n${random.pick(SPELLINGS)}: client\r\nConnection: close\r\n\r\n`;
    await send(fixture.port, text, random);
    const { seen, errors } = await fixture.forwarded();
    const result = seen.length > 0 ? 'forwarded' : 'refused';
    const isRight = seen.length === 0 ? kinds.some((kind) => kind !== 'none') : seen.every(staysInRoute);
    const disagreement =
      isRight && errors.length === 0 ? '' : difference(text, 'a path within its route', { seen, errors });
    return { mutations: kinds, result, disagreement };
  }

  return { name: 'path', mutations: Object.keys(TOKENS), run, close: () => fixture.close() };
}

async function send(port: number, text: string, random: SeededRandom): Promise<void> {
  const socket = connect({ port, host: '127.0.0.1', localAddress: clientAddress(random) });
  socket.on('error', () => {});
  socket.end(text, 'latin1');
  socket.resume();
  await new Promise<void>((resolve) => socket.once('close', () => resolve()));
}

function staysInRoute({ target, fields }: ParsedRequest): boolean {
  const routes: string[] = [];
  for (let at = 0; at + 1 < fields.length; at += 2)
    if (/^x[^a-z0-9]route$/i.test(fields[at] ?? '')) routes.push(fields[at + 1] ?? '');
  const [name = ''] = routes;
  if (routes.length !== 1 || name === 'client') return false;
  const segments = new Set(firstSegments(target.split('?')[0] ?? ''));
  if (name === 'rest') return !segments.has('admin') && !segments.has('app');
  return segments.size === 1 && segments.has(name === 'app' ? 'tenant' : 'admin');
}

/** Returns the first path segment under each combination of the normalizations that servers apply. */
function firstSegments(path: string): string[] {
  const found: string[] = [];
  for (let variant = 0; variant < 8; variant++) {
    let text = (variant & 1) === 0 ? path : path.replace(/%2f|%5c|\\/gi, '/');
    if ((variant & 2) !== 0) text = text.replace(/;[^/]*/g, '');
    if ((variant & 4) !== 0) text = text.replace(/\/+/g, '/');
    const segments: string[] = [];
    for (const segment of text.split('/').slice(1)) {
      const decoded = segment.replace(/%([0-9a-f]{2})/gi, (_, hex: string) =>
        String.fromCharCode(Number.parseInt(hex, 16)),
      );
      if (decoded === '..') segments.pop();
      else if (decoded !== '.') segments.push(decoded.split('\0')[0] ?? '');
    }
    found.push(segments.find((segment) => segment !== '') ?? '');
  }
  return found;
}
