/** Starts each proxy with its usual settings. `backends` has the port of one backend for each of `VERSIONS`. */
import { chmodSync } from 'node:fs';
import type { ProxyIo } from '@flotilla/shared';
import { freePorts } from '@flotilla/shared/testing';
import { Edge } from '../../interop/edge.ts';
import { ExternalServer, type Scratch } from '../../interop/tools.ts';
import { HOST, VERSIONS } from './peer.ts';
import type { Scenario } from './scenarios.ts';

export interface RunningProxy extends AsyncDisposable {
  port(scenario: Scenario): number;
}

export async function startFlotilla(backends: readonly number[], io: ProxyIo): Promise<RunningProxy> {
  const pools = VERSIONS.map((version, at) => {
    const upstream = { protocol: version === '2' ? 'h2c' : 'http1' };
    return [`app${at}`, { ports: [backends[at]!], pool: { upstream } }] as const;
  });
  const edge = await Edge.start({
    listeners: Object.fromEntries(pools.map(([pool]) => [pool, { protocol: 'http', routes: [{ pool }] }])),
    pools: Object.fromEntries(pools),
    env: { FLOTILLA_PROXY_IO: io },
  });
  return {
    port: ({ backend }) => edge.port(`app${VERSIONS.indexOf(backend)}`),
    [Symbol.asyncDispose]: () => edge[Symbol.asyncDispose](),
  };
}

/** `ports` has two ports for each backend: one for HTTP/1 clients, and one for HTTP/2 clients. */
async function startProgram(program: string, args: string[], ports: number[]): Promise<RunningProxy> {
  const server = await ExternalServer.start(program, args, ports);
  return {
    port: ({ client, backend }) => ports[2 * VERSIONS.indexOf(backend) + Number(client === '2')]!,
    [Symbol.asyncDispose]: () => server.end(),
  };
}

export async function startHaproxy(backends: readonly number[], scratch: Scratch): Promise<RunningProxy> {
  const ports = await freePorts(2 * VERSIONS.length);
  const sections = VERSIONS.map(
    (version, at) => `
listen app${at}
  bind ${HOST}:${ports[2 * at]}
  bind ${HOST}:${ports[2 * at + 1]} proto h2
  server b1 ${HOST}:${backends[at]} ${version === '2' ? 'proto h2' : ''}`,
  );
  const text = `
global
  maxconn 400
  nbthread 1
defaults
  mode http
  timeout connect 10s
  timeout client 10s
  timeout server 10s
${sections.join('')}
`;
  return startProgram('haproxy', ['-db', '-f', scratch.file('haproxy.cfg', text)], ports);
}

export async function startNginx(backends: readonly number[], scratch: Scratch): Promise<RunningProxy> {
  const ports = await freePorts(2 * VERSIONS.length);
  // Only the gRPC module of nginx speaks HTTP/2 to backends. It forwards any content.
  const servers = VERSIONS.map(
    (version, at) => `
  upstream app${at} { server ${HOST}:${backends[at]}; keepalive 8; }
  server {
    listen ${HOST}:${ports[2 * at]};
    listen ${HOST}:${ports[2 * at + 1]} http2;
    location / { ${version === '2' ? 'grpc_pass grpc' : 'proxy_pass http'}://app${at}; }
  }`,
  );
  const text = `
daemon off;
pid nginx.pid;
error_log stderr crit;
events { worker_connections 1000; }
http {
  access_log off;
  ${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path ${name};`).join(' ')}
  client_max_body_size 0;
  map $http_upgrade $connection_upgrade { default upgrade; '' ''; }
  proxy_http_version 1.1;
  proxy_set_header Upgrade $http_upgrade;
  proxy_set_header Connection $connection_upgrade;
  ${servers.join('')}
}`;
  // The worker process runs as another user, and buffers bodies in this directory.
  chmodSync(scratch.directory, 0o755);
  return startProgram('nginx', ['-p', scratch.directory, '-c', scratch.file('nginx.conf', text)], ports);
}
