/** Translates `option httpchk` and the `http-check` rules. */
import { validatePool } from '@flotilla/shared/schema';
import { escapeRegex } from '../regex/pcre.ts';
import { type Health, readExpect, responseRegex, sendStep } from './check-tcp.ts';
import type { Statement } from './parse.ts';
import type { Scope } from './scope.ts';

interface Request {
  method: string;
  path: string;
  headers: [name: string, value: string][];
  body: string;
}

const STATUSES_MAX_COUNT = 100;
const ALL_STATUSES = Array.from({ length: 400 }, (_, at) => 200 + at);
/** A list cannot hold every status from 200 to 399, so wide ranges are reduced to the codes that are in use. */
const COMMON_STATUS = /^(20[0-8]|30[1-478]|40\d|41[0-8]|42[1-69]|431|451|50[0-8]|51[01])$/;
const SHORT_LIST_COUNT = 10;

function readRequest(scope: Scope, option: Statement, rules: readonly Statement[]): Request {
  const [first, second, version = ''] = option.words.slice(2);
  const request: Request = { method: 'OPTIONS', path: second ?? first ?? '/', headers: [], body: '' };
  if (first !== undefined && second !== undefined) request.method = first;
  // Before HAProxy 2.2, headers were appended to the version. Since 3.1, a fourth argument is the host.
  const [head = '', ...body] = [version, ...option.words.slice(5)].join(' ').split('\r\n\r\n');
  request.body = body.join('\r\n\r\n');
  for (const line of head.split(/\r?\n/).slice(1)) {
    const [, name, value = ''] = /^([^:]+):\s*(.*)$/.exec(line) ?? [];
    if (name !== undefined) request.headers.push([name, value.trim()]);
  }
  if (!version.includes('\n') && option.words[5] !== undefined) request.headers.push(['Host', option.words[5]]);
  for (const rule of rules.filter(({ words }) => words[1] === 'send')) {
    const words = rule.words.slice(2);
    while (words.length > 0) {
      const [keyword, value = ''] = words.splice(0, 2);
      if (keyword === 'meth') request.method = value;
      else if (keyword === 'uri') request.path = value;
      else if (keyword === 'body') request.body = value;
      else if (keyword === 'hdr') request.headers.push([value, words.shift() ?? '']);
      else if (keyword !== 'ver' && keyword !== 'comment') scope.close(rule, `Health checks have no \`${keyword}\`.`);
    }
    if (request.headers.some(([, value]) => value.includes('%[')))
      scope.close(rule, 'Health checks have no variables.');
    if (first !== undefined && scope.all().indexOf(option) > scope.all().indexOf(rule)) {
      // A later `option httpchk` overrides the parts that it names.
      request.path = second ?? first;
      if (second !== undefined) request.method = first;
    }
  }
  const [, host, path] = /^https?:\/\/([^/]+)(.*)$/.exec(request.path) ?? [];
  if (host !== undefined) request.headers.unshift(['Host', host]);
  return { ...request, path: path === undefined ? request.path : path || '/' };
}

function statusTest(kind: string, pattern: string): ((status: number) => boolean) | null {
  if (kind === 'status') {
    const ranges = pattern.split(',').map((range) => range.split('-').map(Number));
    return (status) => ranges.some(([from = 0, to = from]) => status >= from && status <= to);
  }
  try {
    const regex = new RegExp(pattern);
    return (status) => regex.test(String(status));
  } catch {
    return null;
  }
}

function readExpectations(scope: Scope, rules: readonly Statement[]): Health {
  const health: Health = {};
  let statuses: number[] | null = null;
  for (const rule of rules) {
    const { negated, kind, pattern } = readExpect(rule);
    const test = /^r?status$/.test(kind) ? statusTest(kind, pattern) : null;
    const text = kind === 'rstring' ? responseRegex(pattern) : { pattern };
    const field = `${negated ? 'reject' : 'expect'}Body${kind === 'rstring' ? 'Regex' : ''}` as const;
    if (test !== null) {
      statuses = (statuses ?? ALL_STATUSES).filter((status: number) => test(status) !== negated);
      if (statuses.length === 0) scope.close(rule, 'No status from 200 to 599 passes this check.');
    } else if (/^r?string$/.test(kind) && 'pattern' in text && pattern !== '' && health[field] === undefined) {
      health[field] = text.pattern;
      if (!rules.some((other) => readExpect(other).kind.endsWith('status'))) {
        scope.report.different(rule, 'The status must also be 2xx or 3xx. Add others to `expectStatus`.');
      }
    } else scope.close(rule, 'Flotilla can check the status and one text in the body. Write an equivalent check.');
  }
  statuses ??= ALL_STATUSES.filter((status) => status < 400);
  const common = statuses.filter((status) => COMMON_STATUS.test(String(status)));
  const listed = statuses.length > SHORT_LIST_COUNT && common.length > 0 ? common : statuses;
  return listed.length === 0 ? health : { ...health, expectStatus: listed.slice(0, STATUSES_MAX_COUNT) };
}

/** A request that an HTTP check cannot send, such as one with a body, is sent as text. */
function rawCheck(scope: Scope, source: Statement, request: Request, expected: Health): Health {
  const { expectStatus = [200], expectBody, ...others } = expected;
  const { method, path, headers, body } = request;
  if (Object.keys(others).length > 0)
    scope.close(source, 'With this request, only the status and a string in the body can be checked.');
  const hasLength = headers.some(([name]) => /^content-length$/i.test(name));
  const length = body === '' || hasLength ? [] : [`Content-Length: ${Buffer.byteLength(body)}`];
  const lines = [`${method} ${path} HTTP/1.0`, ...headers.map(([name, value]) => `${name}: ${value}`), ...length];
  const status = { expectRegex: `^HTTP/1\\.[01] (?:${expectStatus.join('|')})` };
  const content = expectBody === undefined ? [] : [{ expectRegex: `(?s)\\r\\n\\r\\n.*${escapeRegex(expectBody)}` }];
  scope.report.different(source, 'Because of its headers or body, the check is sent with `steps`, as HTTP/1.0.');
  return {
    protocol: 'tcp',
    steps: [{ ...sendStep(`${lines.join('\r\n')}\r\n\r\n${body}`, source), ...status }, ...content],
  };
}

export function httpCheck(scope: Scope, option: Statement, rules: readonly Statement[]): Health {
  const having = (action: string): Statement[] => rules.filter(({ words }) => words[1] === action);
  const [send = option, secondSend] = having('send');
  if (secondSend !== undefined) scope.close(secondSend, 'A health check sends one request. Combine them in one path.');
  for (const rule of rules) {
    const [, action = ''] = rule.words;
    if (action === 'disable-on-404')
      scope.report.different(rule, 'A backend that responds with 404 is down, not draining.');
    else if (action === 'send-state') scope.report.different(rule, 'Checks have no X-Haproxy-Server-State header.');
    else if (!/^(send|expect|connect|comment)$/.test(action)) scope.close(rule, `Health checks have no \`${action}\`.`);
  }
  const request = readRequest(scope, option, rules);
  const expected = readExpectations(scope, having('expect'));
  const headers = request.headers.filter(([name]) => !/^(connection|user-agent)$/i.test(name));
  if (headers.length < request.headers.length) {
    scope.report.different(send, 'Flotilla sets the Connection and User-Agent headers of checks itself.');
  }
  const isPlain = /^\/[^\s#]*$/.test(request.path) && /^[A-Z]+$/.test(request.method) && request.body === '';
  if (headers.some(([name]) => /auth|token|key|cookie|secret|password/i.test(name))) {
    scope.close(send, 'Every viewer could read the credentials of a health check. Check a path that needs none.');
    return {};
  }
  const others = headers.filter(([name]) => !/^host$/i.test(name));
  const extra = others.length === 0 ? {} : { headers: Object.fromEntries(others) };
  const hasRepeats = new Set(others.map(([name]) => name.toLowerCase())).size < others.length;
  const isValid = others.length === 0 || (!hasRepeats && validatePool({ name: 'check', health: extra }).ok);
  if (!isPlain || !isValid) return rawCheck(scope, send, request, expected);
  const host = headers.findLast(([name]) => /^host$/i.test(name))?.[1] || null;
  if (host === null) {
    scope.report.different(
      send,
      "Checks use HTTP/1.1, with the server's address as Host, or `localhost` for a Unix socket. If it refuses unknown hosts, set `health.host`.",
    );
  }
  if (request.method === 'HEAD' && Object.keys(expected).length > 1) {
    scope.report.different(send, 'The check uses GET, because it examines the body.');
    request.method = 'GET';
  }
  return { path: request.path, method: request.method, host, ...extra, ...expected };
}
