/** Shows a forwarded request to real parsers, and returns what each of them reads: `new URL`, nginx and Python. */
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { freePorts } from '@flotilla/shared/testing';
import { ExternalServer, PYTHON, Scratch } from '../interop/tools.ts';

export interface Reading {
  readonly reader: string;
  /** Decoded, except that a reader which does not decode keeps `%2F`. */
  readonly path: string;
  readonly host: string;
  readonly method: string;
  /** The query parameter `mode`, the cookie `role` and the header X-Mode. '' if there is none. */
  readonly mode: string;
  readonly role: string;
  readonly header: string;
}

export interface Forwarded {
  readonly method: string;
  readonly target: string;
  readonly fields: readonly (readonly [string, string])[];
}

const nginxConfig = (directory: string, port: number): string => `daemon off; master_process off;
pid ${directory}/pid; error_log stderr; events {}
http { access_log off; underscores_in_headers on;
  ${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path ${directory};`).join(' ')}
  server { listen 127.0.0.1:${port}; return 200 "$host\\n$arg_mode\\n$cookie_role\\n$http_x_mode\\n$uri"; } }`;

const WSGI_SERVER = `
import json, sys
from http.cookies import SimpleCookie
from urllib.parse import parse_qs, unquote, urlparse
from wsgiref.simple_server import WSGIRequestHandler, make_server

class Handler(WSGIRequestHandler):
    def log_message(self, *_): pass
    def get_environ(self): return {**super().get_environ(), 'target': self.requestline.split()[1]}

def app(environ, start):
    start('200 OK', [])
    role = SimpleCookie(environ.get('HTTP_COOKIE', '')).get('role')
    return [json.dumps({
        'wsgi': environ['PATH_INFO'], 'urllib': unquote(urlparse(environ['target']).path),
        'modes': parse_qs(environ['QUERY_STRING']).get('mode', []), 'role': role and role.value,
        'header': environ.get('HTTP_X_MODE', ''),
    }).encode()]

make_server('127.0.0.1', int(sys.argv[1]), app, handler_class=Handler).serve_forever()
`;

interface PythonResult extends Record<'wsgi' | 'urllib' | 'header', string> {
  readonly modes: readonly string[];
  readonly role: string | null;
}

/** Returns the body of the response, or null if the server rejects the request. */
async function replay(port: number, { method, target, fields }: Forwarded): Promise<string | null> {
  const socket = connect(port, '127.0.0.1');
  socket.write(
    `${method} ${target} HTTP/1.0\r\n${fields.map(([name, value]) => `${name}: ${value}\r\n`).join('')}\r\n`,
  );
  const response = await text(socket);
  return /^HTTP\/1\.\d 200/.test(response) ? response.slice(response.indexOf('\r\n\r\n') + 4) : null;
}

const decode = (value: string): string =>
  value.replace(/%(?!2f)([0-9a-f]{2})/gi, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)));

export async function startReaders() {
  const scratch = new Scratch();
  const [nginxPort = 0, pythonPort = 0] = await freePorts(2);
  const config = scratch.file('nginx.conf', nginxConfig(scratch.directory, nginxPort));
  const nginx = await ExternalServer.start('nginx', ['-e', 'stderr', '-c', config], [nginxPort]);
  const python = await ExternalServer.start(PYTHON, ['-c', WSGI_SERVER, String(pythonPort)], [pythonPort]);

  async function read(request: Forwarded): Promise<Reading[]> {
    const [fromNginx, fromPython] = await Promise.all([replay(nginxPort, request), replay(pythonPort, request)]);
    const values = (name: string): string[] =>
      request.fields.filter(([other]) => other.toLowerCase() === name).map(([, value]) => value);
    const origin = URL.parse(`http://${values('host')[0]}`);
    const url = URL.parse(request.target, 'http://base.test');
    const cookies = values('cookie').flatMap((line) => line.split(/; */));
    const common = {
      host: origin?.hostname ?? '',
      method: request.method,
      role: cookies.findLast((pair) => pair.startsWith('role='))?.slice('role='.length) ?? '',
      header: values('x-mode').at(-1) ?? '',
    };
    const readings: Reading[] = [];
    if (url !== null)
      readings.push({ ...common, reader: 'URL', path: decode(url.pathname), mode: url.searchParams.get('mode') ?? '' });
    if (fromNginx !== null) {
      const [host = '', mode = '', role = '', header = '', ...path] = fromNginx.split('\n');
      readings.push({ ...common, reader: 'nginx', host, mode: decode(mode), role, header, path: path.join('\n') });
    }
    if (fromPython !== null) {
      const { wsgi, urllib, modes, role, header } = JSON.parse(fromPython) as PythonResult;
      // SimpleCookie discards the whole header if it cannot parse a part, which no rule can foresee.
      const parsed = { ...common, method: request.method.toUpperCase(), role: role ?? common.role, header };
      readings.push(
        { ...parsed, reader: 'wsgiref', path: wsgi, mode: modes.at(-1) ?? '' },
        { ...parsed, reader: 'urllib', path: urllib, mode: [...new Set(modes)].join(',') },
      );
    }
    return readings;
  }

  async function close(): Promise<void> {
    await Promise.all([nginx.end(), python.end()]);
    scratch.remove();
  }

  return { read, close };
}
