/**
 * The same sites for Flotilla and for HAProxy: each has a certificate, a route, a pool, and one backend with a health
 * check.
 */
import { mkdirSync } from 'node:fs';
import { TestAuthority } from '@flotilla/dataplane/testing';
import { ORIGIN_PORTS } from './testbed.ts';
import type { Testbed } from './testbed.ts';

export const PLAIN_PORT = 8110;
/** Requests for the host `stall.test` go here. */
export const STALL_BACKEND_PORT = 8113;
export const HAPROXY_METRICS_PORT = 8112;
const SECURE_PORT = 8111;
export const ORIGIN = `127.0.0.1:${ORIGIN_PORTS[0]}`;

export interface Site {
  readonly name: string;
  readonly certPem: string;
  readonly keyPem: string;
}

const hostOf = (name: string): string => `${name}.example.test`;

export async function createSites(count: number): Promise<Site[]> {
  const authority = await TestAuthority.create();
  const sites = [];
  for (let at = 0; at < count; at++) sites.push({ name: `s${at}`, ...(await authority.issue(hostOf(`s${at}`))) });
  return sites;
}

export function flotillaDocument(sites: readonly Site[], intervalMs: number): object {
  const plain = {
    name: 'plain',
    port: PLAIN_PORT,
    protocol: 'http',
    routes: [{ match: { host: 'stall.test' }, pool: 'stall' }, { pool: 'plain' }],
  };
  const stall = {
    name: 'stall',
    health: { protocol: 'none' },
    backends: [{ id: 'b1', address: `127.0.0.1:${STALL_BACKEND_PORT}` }],
  };
  const secure = {
    name: 'secure',
    port: SECURE_PORT,
    protocol: 'https',
    tls: { certificates: sites.map(({ name }) => name) },
    routes: sites.map(({ name }) => ({ match: { host: hostOf(name) }, pool: name })),
  };
  const pool = (name: string) => ({
    name,
    health: { path: '/', intervalMs },
    backends: [{ id: 'b1', address: ORIGIN }],
  });
  return {
    listeners: sites.length === 0 ? [plain] : [plain, secure],
    pools: [stall, pool('plain'), ...sites.map(({ name }) => pool(name))],
    certificates: sites,
  };
}

/** Returns the path of the configuration file. */
export function haproxyFiles(testbed: Testbed, sites: readonly Site[], intervalMs: number): string {
  const folder = `certificates-${sites.length}`;
  mkdirSync(`${testbed.folder}/${folder}`);
  for (const { name, certPem, keyPem } of sites) testbed.file(`${folder}/${name}.pem`, `${certPem}\n${keyPem}`);
  const map = testbed.file('hosts.map', sites.map(({ name }) => `${hostOf(name)} ${name}\n`).join(''));
  const backend = (name: string): string => `backend ${name}\n  server b1 ${ORIGIN} check inter ${intervalMs}\n`;
  return testbed.file(
    'hosts.cfg',
    `global
  nbthread 1
  maxconn 1000
  stats socket ${testbed.folder}/haproxy.sock level admin
defaults
  mode http
  timeout connect 5s
  timeout client 60s
  timeout server 60s
  option httpchk GET /
frontend plain-in
  bind 127.0.0.1:${PLAIN_PORT}
  use_backend stall if { hdr(host) stall.test }
  default_backend plain
frontend secure
  bind 127.0.0.1:${SECURE_PORT} ssl crt ${testbed.folder}/${folder}
  use_backend %[req.hdr(host),lower,map(${map})]
frontend metrics
  bind 127.0.0.1:${HAPROXY_METRICS_PORT}
  http-request use-service prometheus-exporter
backend stall
  server b1 127.0.0.1:${STALL_BACKEND_PORT}
${['plain', ...sites.map(({ name }) => name)].map(backend).join('')}`,
  );
}
