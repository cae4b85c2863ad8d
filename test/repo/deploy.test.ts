/** Static checks of docker-compose.yml and the Dockerfile. The container suite tests that they run. */
import { describe, expect, test } from 'vitest';
import { resolveSettings } from '@flotilla/node';
import { parse } from 'yaml';
import { filesBelow, packages, read, report } from './workspace.ts';

interface Service {
  readonly command: readonly string[];
  readonly profiles?: readonly string[];
  readonly ports?: readonly string[];
  readonly environment?: Readonly<Record<string, string | number>>;
  readonly volumes?: readonly string[];
  readonly stop_grace_period: string;
  readonly healthcheck: { readonly test: readonly string[] };
}

const compose = parse(read('docker-compose.yml'), { merge: true }) as { services: Record<string, Service> };
const { chaos, demo, ...started } = compose.services;
const nodes = ['n1', 'n2', 'n3'];
const backends = ['b1', 'b2', 'b3'];

describe('docker-compose.yml', () => {
  test('defines three nodes and three backends', () => {
    expect(Object.keys(started).toSorted()).toEqual([...backends, ...nodes]);
  });

  test('mounts the Docker socket only in the chaos test, which `up` does not start', () => {
    expect(chaos?.profiles).toEqual(['chaos']);
    expect(JSON.stringify(started)).not.toContain('docker.sock');
  });

  test('starts the demo only on request, without ports or files of the host', () => {
    expect(demo?.profiles).toEqual(['demo']);
    expect([demo?.ports, demo?.volumes]).toEqual([undefined, undefined]);
  });

  test.each(nodes)('publishes the documented ports of %s on loopback only', (name) => {
    const number = name.slice(1);
    expect(compose.services[name]?.ports).toEqual([`127.0.0.1:740${number}:7400`, `127.0.0.1:808${number}:8080`]);
    expect(compose.services[name]?.environment?.['FLOTILLA_PUBLISHED_PORTS']).toBe(`808${number}:8080`);
  });

  test.each(nodes)('gives %s a node ID, a volume, a token, a secret, backups and time to drain', (name) => {
    const service = compose.services[name];
    const environment = service?.environment ?? {};
    expect(environment).toMatchObject({ FLOTILLA_NODE_ID: name, FLOTILLA_API_ADVERTISE: `${name}:7400` });
    // oxlint-disable-next-line no-template-curly-in-string -- Compose fills it in.
    expect(environment['FLOTILLA_API_TOKENS']).toBe('admin:${FLOTILLA_TOKEN:-flotilla-dev}');
    expect(environment['FLOTILLA_CLUSTER_SECRET']).toContain('FLOTILLA_CLUSTER_SECRET');
    expect(service?.volumes).toEqual([`${name}:/var/lib/flotilla`, 'plugins:/etc/flotilla/plugins']);
    const resolved = resolveSettings({ environment: { FLOTILLA_NODE_ID: name }, flags: {} });
    const drainMs = Number(environment['FLOTILLA_DRAIN_MS'] ?? (resolved.ok && resolved.settings.drainMs));
    expect(drainMs).toBe(20_000);
    expect(Number.parseInt(service?.stop_grace_period ?? '', 10) * 1000).toBeGreaterThan(drainMs);
    expect(environment['FLOTILLA_BACKUP_DIR']).toBe('/var/lib/flotilla/backups');
  });

  test.each(backends)('runs %s as a sample backend on port 9100', (name) => {
    expect(compose.services[name]?.command).toEqual(['backend', '--id', name, '--listen', '0.0.0.0:9100']);
  });

  test('gives every node and backend a health check whose script is in the image', () => {
    const problems = Object.entries(started).filter(([, { healthcheck }]) => {
      if (healthcheck.test[1] === 'bash') return false;
      const file = healthcheck.test.find((part) => part.endsWith('.mjs')) ?? '';
      return !filesBelow('deploy').includes(file.replace('/opt/flotilla/', ''));
    });
    expect(
      report(
        problems.map(([name]) => name),
        'use deploy/healthcheck.mjs',
      ),
    ).toBe('');
  });

  test.each(['README.md', 'docs/compose.md'])('is started by %s from the current code, not an old image', (page) => {
    expect(/^docker compose up.*/m.exec(read(page))?.[0]).toContain('--build');
  });

  test('lists the three backends in the initial configuration', () => {
    const config = parse(read('deploy/compose/config.yaml')) as { pools: { backends: { address: string }[] }[] };
    expect(config.pools.flatMap((pool) => pool.backends.map(({ address }) => address))).toEqual(
      backends.map((name) => `${name}:9100`),
    );
  });
});

describe('Dockerfile', () => {
  test('copies every package.json before installing dependencies', () => {
    const manifests = [...packages().map(({ name }) => `packages/${name}`), 'test', 'bench'];
    const problems = manifests.filter((path) => !read('Dockerfile').includes(`COPY ${path}/package.json ${path}/\n`));
    expect(report(problems, 'add COPY <folder>/package.json <folder>/ to the Dockerfile')).toBe('');
  });

  test('runs the image as an unprivileged user', () => {
    expect(read('Dockerfile')).toMatch(/^USER node$/m);
  });
});
