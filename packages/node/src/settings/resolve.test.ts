/** Tests the precedence of setting sources, the validation rules, and that all errors are reported together. */
import { createHash } from 'node:crypto';
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { resolveSettings } from './resolve.ts';
import type { NodeSettings } from './types.ts';

let directory = '';
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'flotilla-settings-'));
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');

const file = (text: string): string => {
  const path = join(directory, 'flotilla.yaml');
  writeFileSync(path, text);
  return path;
};

function resolveValid(environment: Record<string, string>, path = file('{}')): NodeSettings {
  const resolved = resolveSettings({ file: path, environment, flags: {} });
  if (!resolved.ok) throw new Error(JSON.stringify(resolved.errors));
  return resolved.settings;
}

function errorsOf(environment: Record<string, string>, path = file('{}')): string[] {
  const resolved = resolveSettings({ file: path, environment: { FLOTILLA_NODE_ID: 'n1', ...environment }, flags: {} });
  return resolved.ok ? [] : resolved.errors.map((error) => `${error.path}: ${error.message}`);
}

it('rejects tlsFromSecret without a cluster secret, or with a CA from a file', () => {
  const environment = { FLOTILLA_TLS_FROM_SECRET: 'true' };
  expect(errorsOf(environment)).toEqual([expect.stringContaining('needs a cluster secret')]);
  expect(errorsOf({ ...environment, FLOTILLA_CLUSTER_SECRET: 'a secret', FLOTILLA_TLS_CA: 'ca.pem' })).toContainEqual(
    expect.stringContaining('cannot be combined with tlsFromSecret'),
  );
});

it('accepts the version of a hold with its build metadata, but no unknown release', () => {
  const environment = { FLOTILLA_NODE_ID: 'n1', FLOTILLA_HOLD_UPGRADE: '0.5.0+075c7f3' };
  expect(resolveValid(environment).holdUpgrade).toBe('0.5.0');
  expect(errorsOf({ FLOTILLA_HOLD_UPGRADE: '0.0.1+66862c3' })).toEqual([expect.stringContaining('is not one of')]);
});

it('turns off the backups and the backupCommand of the settings file with the directory "off"', () => {
  const path = file('{ nodeId: n1, backupDir: /backups, backupCommand: copy }');
  expect(resolveValid({}, path).backups).toMatchObject({ directory: '/backups', command: 'copy' });
  expect(resolveValid({ FLOTILLA_BACKUP_DIR: 'off' }, path).backups).toBeNull();
});

describe('the cluster secret', () => {
  const secretFile = (text: string): string => {
    const path = join(directory, 'secret');
    writeFileSync(path, text);
    return path;
  };
  const from = (text: string) => ({ FLOTILLA_CLUSTER_SECRET_FILE: secretFile(text) });

  it('reads the cluster secret from a file or from the environment', () => {
    expect(resolveValid({ FLOTILLA_NODE_ID: 'n1', ...from('s e=cret\n') }).clusterSecret).toBe('s e=cret');
    expect(resolveValid({ FLOTILLA_NODE_ID: 'n1', FLOTILLA_CLUSTER_SECRET: 'old way' }).clusterSecret).toBe('old way');
  });

  it('rejects an empty, missing or conflicting secret file without revealing the secret', () => {
    expect(errorsOf(from('\n'))).toEqual(['FLOTILLA_CLUSTER_SECRET_FILE: is empty']);
    expect(errorsOf({ FLOTILLA_CLUSTER_SECRET_FILE: join(directory, 'none') }).join()).toContain('cannot be read');
    const both = errorsOf({ ...from('one'), FLOTILLA_CLUSTER_SECRET: 'two' });
    expect(both).toEqual(['FLOTILLA_CLUSTER_SECRET_FILE: differs from clusterSecret; set only one of them']);
    expect(errorsOf({ ...from('same'), FLOTILLA_CLUSTER_SECRET: 'same' })).toEqual([]);
  });
});

describe('files with secrets', () => {
  // The default temporary directory may be private, as on macOS.
  beforeEach(() => {
    rmSync(directory, { recursive: true });
    directory = mkdtempSync('/tmp/flotilla-settings-');
  });

  it('lists the secret files that are world-readable', () => {
    const [tokens, yaml] = [join(directory, 'tokens'), file('clusterSecret: between us')];
    writeFileSync(tokens, 'admin:alpha');
    for (const path of [tokens, yaml]) chmodSync(path, 0o644);
    const exposed = () => resolveValid({ FLOTILLA_NODE_ID: 'n1', FLOTILLA_API_TOKENS_FILE: tokens }, yaml).exposedFiles;
    expect(exposed()).toEqual([]);
    chmodSync(directory, 0o711);
    expect(exposed()).toEqual([yaml, tokens]);
    chmodSync(tokens, 0o640);
    expect(exposed()).toEqual([yaml]);
    writeFileSync(yaml, 'clusterName: no-secret');
    expect(exposed()).toEqual([]);
  });
});

describe('sources', () => {
  it('gives flags precedence over the environment, and the environment over the file', () => {
    const path = file('nodeId: n1\nclusterName: from-file\nlogLevel: debug\nportOffset: 3\n');
    const resolved = resolveSettings({
      file: path,
      environment: { FLOTILLA_CLUSTER_NAME: 'from-env', FLOTILLA_LOG_LEVEL: 'warn' },
      flags: { logLevel: 'error' },
    });
    if (!resolved.ok) throw new Error(JSON.stringify(resolved.errors));
    const { nodeId, clusterName, logLevel, portOffset } = resolved.settings;
    expect({ nodeId, clusterName, logLevel, portOffset }).toEqual({
      nodeId: 'n1',
      clusterName: 'from-env',
      logLevel: 'error',
      portOffset: 3,
    });
  });

  it('reads a UTF-16 settings file with CRLF line endings', () => {
    const path = join(directory, 'windows.yaml');
    writeFileSync(path, Buffer.from('\uFEFFnodeId: n7\r\nzone: Zürich\r\n', 'utf16le'));
    expect(resolveValid({}, path)).toMatchObject({ nodeId: 'n7', zone: 'Zürich' });
  });

  it('rejects an initial configuration with invalid UTF-8, but only on the first start', () => {
    const path = join(directory, 'first.yaml');
    writeFileSync(path, Buffer.from('pools: []\n# Zürich\n', 'latin1'));
    const initial = { FLOTILLA_NODE_ID: 'n1', FLOTILLA_INITIAL_CONFIG: path };
    expect(errorsOf({ ...initial, FLOTILLA_DATA_DIR: directory })).toEqual([
      'FLOTILLA_INITIAL_CONFIG: line 2 is not valid UTF-8; save the file as UTF-8',
    ]);
    mkdirSync(join(directory, 'raft'));
    expect(resolveValid({ ...initial, FLOTILLA_DATA_DIR: directory }).initialConfig).toEqual({ pools: [] });
  });

  it('rejects an app as the initial configuration, and says how to add it', () => {
    const initial = { FLOTILLA_DATA_DIR: directory, FLOTILLA_INITIAL_CONFIG: join(directory, 'shop.yaml') };
    writeFileSync(initial.FLOTILLA_INITIAL_CONFIG, 'app: shop\nhosts: [shop.test]\n');
    expect(errorsOf(initial)).toEqual([expect.stringMatching(/^FLOTILLA_INITIAL_CONFIG: is an app.*flotilla apply$/)]);
  });

  it('accepts lists and mappings in the settings file', () => {
    const path = file(
      'nodeId: n2\npeers: { n1: "10.0.0.1:7500", n2: "10.0.0.2:7500" }\napiTokens: ["admin:a", "viewer:b"]\n',
    );
    const settings = resolveValid({}, path);
    expect(settings.peers).toEqual([
      { id: 'n1', host: '10.0.0.1', port: 7500 },
      { id: 'n2', host: '10.0.0.2', port: 7500 },
    ]);
    expect(settings.apiTokens.map(({ role, hash }) => `${role} ${hash}`)).toEqual([
      `admin ${sha256('a')}`,
      `viewer ${sha256('b')}`,
    ]);
    expect(settings.raftAdvertise).toEqual({ host: '10.0.0.2', port: 7500 });
  });

  it('reads tokens with owners and hashes from a file, and retains only their hashes', () => {
    const tokens = join(directory, 'tokens');
    writeFileSync(tokens, `# who may\nadmin@alice:alpha\n\n  viewer:sha256:${sha256('vega')}\n`);
    const settings = resolveValid({
      FLOTILLA_NODE_ID: 'n1',
      FLOTILLA_API_TOKENS: 'operator:orion',
      FLOTILLA_API_TOKENS_FILE: tokens,
    });
    expect(settings.apiTokens).toEqual([
      { role: 'operator', hash: sha256('orion'), label: '', isPlain: true },
      { role: 'admin', hash: sha256('alpha'), label: 'alice', isPlain: true },
      { role: 'viewer', hash: sha256('vega'), label: '', isPlain: false },
    ]);
    expect(JSON.stringify(settings)).not.toMatch(/alpha|orion|vega/);
    writeFileSync(tokens, 'admin:a\nroot:hunter2\n');
    expect(errorsOf({ FLOTILLA_API_TOKENS_FILE: tokens }).join()).toMatch(/^FLOTILLA_API_TOKENS_FILE: line 2 is not/);
    expect(
      resolveValid({ FLOTILLA_NODE_ID: 'n1', FLOTILLA_API_TOKENS: 'admin:alpha', FLOTILLA_JOIN: '10.0.0.1:7400' })
        .joinToken,
    ).toBe('alpha');
  });

  it('reads base64 and hex keys in order, and never reveals an invalid key', () => {
    const keys = join(directory, 'keys');
    writeFileSync(keys, `# ours\n${Buffer.alloc(32, 1).toString('base64')}\n${'02'.repeat(32)}\n`);
    expect(resolveValid({ FLOTILLA_NODE_ID: 'n1', FLOTILLA_KEY_FILE: keys }).keys).toEqual([
      '01'.repeat(32),
      '02'.repeat(32),
    ]);
    expect(resolveValid({ FLOTILLA_NODE_ID: 'n1', FLOTILLA_KEY: '03'.repeat(32) }).keys).toEqual(['03'.repeat(32)]);
    expect(errorsOf({ FLOTILLA_KEY: 'hunter2' })).toEqual([
      expect.stringMatching(/^FLOTILLA_KEY: key 1 is not 32 bytes/),
    ]);
    expect(errorsOf({ FLOTILLA_KEY: 'hunter2' }).join()).not.toContain('hunter2');
  });

  it('accepts a snapshot interval only within its range', () => {
    expect(resolveValid({ FLOTILLA_NODE_ID: 'n1' }).snapshotEvery).toBeNull();
    expect(resolveValid({ FLOTILLA_NODE_ID: 'n1', FLOTILLA_SNAPSHOT_EVERY: '300' }).snapshotEvery).toBe(300);
    for (const wrong of ['49', '20001', 'often']) {
      expect(errorsOf({ FLOTILLA_SNAPSHOT_EVERY: wrong })).toEqual([
        `FLOTILLA_SNAPSHOT_EVERY: "${wrong}" is not an integer from 50 to 20000`,
      ]);
    }
  });

  it('accepts an OTLP endpoint with or without a path', () => {
    const endpoint = (text: string) =>
      resolveValid({ FLOTILLA_NODE_ID: 'n1', FLOTILLA_OTLP_ENDPOINT: text }).otlpEndpoint;
    expect(endpoint('http://127.0.0.1:4318')).toBe('http://127.0.0.1:4318/v1/traces');
    expect(endpoint('https://otel.example.com/shop/traces?key=1')).toBe('https://otel.example.com/shop/traces?key=1');
    for (const wrong of ['127.0.0.1:4318', 'grpc://127.0.0.1:4317', 'http://me:secret@127.0.0.1:4318'])
      expect(errorsOf({ FLOTILLA_OTLP_ENDPOINT: wrong }).join()).toMatch(
        /^FLOTILLA_OTLP_ENDPOINT: .* is not a URL such as/,
      );
  });

  it('reads OTLP headers as hosted collectors show them, and never quotes an invalid one', () => {
    const text = 'Authorization=Basic%20YTpi==, x-team = shop\r\nx-key=a b';
    expect(resolveValid({ FLOTILLA_NODE_ID: 'n1', FLOTILLA_OTLP_HEADERS: text }).otlpHeaders).toEqual({
      authorization: 'Basic YTpi==',
      'x-team': 'shop',
      'x-key': 'a b',
    });
    for (const wrong of ['hunter2', 'Authorization: Basic hunter2==', 'key=hunter2%', 'key=hunter2%0A'])
      expect(errorsOf({ FLOTILLA_NODE_ID: 'n1', FLOTILLA_OTLP_HEADERS: wrong })).toEqual([
        'FLOTILLA_OTLP_HEADERS: entry 1 is not NAME=VALUE with a percent-encoded value',
      ]);
  });

  it('defaults to a single-node cluster on loopback', () => {
    const settings = resolveValid({ FLOTILLA_NODE_ID: 'solo' });
    expect(settings.apiListen).toEqual({ host: '127.0.0.1', port: 7400 });
    expect(settings.peers).toEqual([{ id: 'solo', host: '127.0.0.1', port: 7500 }]);
    expect(settings.proxyThreads).toBeGreaterThanOrEqual(1);
    expect(settings.dataDir.endsWith(join('.flotilla', 'solo'))).toBe(true);
  });
});

describe('invalid settings', () => {
  it('reports all errors together, each with the source of the setting', () => {
    const path = file('raftlisten: 127.0.0.1:1\nproxyThreads: many\n');
    const resolved = resolveSettings({
      file: path,
      environment: { FLOTILLA_NODE_ID: 'N 1', FLOTILLA_API_LISTEN: 'nowhere', FLOTILLA_API_TOKENS: 'root:hunter2' },
      flags: { portOffset: '99999999' },
    });
    const errors = resolved.ok ? [] : resolved.errors;
    expect(errors.map((error) => error.path)).toEqual([
      `raftlisten in ${path}`,
      'FLOTILLA_NODE_ID',
      'FLOTILLA_API_LISTEN',
      'FLOTILLA_API_TOKENS',
      '--port-offset',
      `proxyThreads in ${path}`,
    ]);
    expect(errors[0]?.message).toContain('did you mean raftListen?');
    expect(JSON.stringify(errors)).not.toContain('hunter2');
  });

  it.each([
    ['a public API address without tokens', { FLOTILLA_API_LISTEN: '0.0.0.0:7400' }, 'no API tokens'],
    ['a public Raft address without authentication', { FLOTILLA_RAFT_LISTEN: '0.0.0.0:7500' }, 'do not authenticate'],
    ['peers without this node', { FLOTILLA_PEERS: 'n2=127.0.0.1:1,n3=127.0.0.1:2' }, 'set FLOTILLA_JOIN'],
    [
      'peers together with join',
      { FLOTILLA_PEERS: 'n1=127.0.0.1:1', FLOTILLA_JOIN: '127.0.0.1:7400' },
      'cannot be combined',
    ],
    ['a certificate without its key', { FLOTILLA_API_TLS_CERT: '/nowhere.pem' }, 'set all of'],
    ['one address for API and Raft', { FLOTILLA_RAFT_LISTEN: '127.0.0.1:7400' }, 'different ports'],
    ['an advertised wildcard', { FLOTILLA_RAFT_ADVERTISE: '0.0.0.0:7500' }, 'other nodes cannot connect'],
    ['a missing initial configuration file', { FLOTILLA_INITIAL_CONFIG: '/nowhere.yaml' }, 'cannot be read'],
  ])('rejects %s', (_name, environment, expected) => {
    expect(errorsOf(environment as Record<string, string>).join('\n')).toContain(expected);
  });

  it('accepts public addresses with authentication or with --insecure', () => {
    const open = { FLOTILLA_API_LISTEN: '0.0.0.0:7400', FLOTILLA_RAFT_LISTEN: '0.0.0.0:7500' };
    expect(errorsOf({ ...open, FLOTILLA_API_TOKENS: 'admin:t', FLOTILLA_CLUSTER_SECRET: 's' })).toEqual([]);
    expect(errorsOf({ ...open, FLOTILLA_INSECURE: '1' })).toEqual([]);
  });

  it('reports a missing settings file only if it was specified explicitly', () => {
    expect(errorsOf({}, join(directory, 'missing.yaml')).join()).toContain('cannot be read');
    expect(resolveSettings({ file: undefined, environment: { FLOTILLA_NODE_ID: 'n1' }, flags: {} }).ok).toBe(true);
  });
});

it('parses published ports and rejects other forms', () => {
  const { publishedPorts } = resolveValid({ FLOTILLA_NODE_ID: 'n1', FLOTILLA_PUBLISHED_PORTS: '8081:8080, 443:443' });
  expect(publishedPorts).toEqual([
    { published: 8081, target: 8080 },
    { published: 443, target: 443 },
  ]);
  expect(errorsOf({ FLOTILLA_PUBLISHED_PORTS: '8080,0:80,80:65536,127.0.0.1:80:80' })).toHaveLength(4);
});
