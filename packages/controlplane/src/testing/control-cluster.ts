/**
 * Runs the control threads of a whole cluster in one process, with real TCP connections and real disks. The proxy
 * threads are fakes that only acknowledge updates.
 */
import { createHash } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { request as httpRequest } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BACKEND_SLOTS_MAX, type ControlMemory, FEATURE_LEVEL, FLOOR } from '@flotilla/shared';
import { createLineLogger } from '@flotilla/shared/runtime';
import { FatalError, freePorts, NodeLog, waitFor } from '@flotilla/shared/testing';
import { startControl } from '../control.ts';
import type { ApiRole, ApiToken, ControlHandle, ControlLinks, ControlSettings } from '../ports.ts';
import { restoreInto } from '../recovery/restore.ts';
import { type Backup, captureBackup, type ReadonlyState } from '../state-machine/index.ts';
import { TestProxyThread } from './proxy-thread.ts';

const CLOSE_DEADLINE_MS = 5_000;

export interface TestResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly text: string;
  // oxlint-disable-next-line typescript/no-explicit-any -- tests access arbitrary response fields
  readonly body: any;
}

export interface TestRequest {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** Strings and buffers are sent unchanged, and other values as JSON. */
  readonly body?: unknown;
}

/** Builds a token entry for a node's settings. */
export function testToken(role: ApiRole, token: string, label = ''): ApiToken {
  return { role, hash: createHash('sha256').update(token).digest('hex'), label };
}

type TestLinks = Pick<ControlLinks, 'steering' | 'checkSteering' | 'providers' | 'explain' | 'openLog'>;

export class TestNode {
  readonly settings: ControlSettings;
  readonly thread: TestProxyThread;
  readonly logLines: string[] = [];
  fatal: string | null = null;
  /** Set when the node requests a restart or stop of its threads. */
  ended: 'restart' | 'stop' | null = null;
  handle: ControlHandle | null = null;
  readonly #links: TestLinks;

  constructor(settings: ControlSettings, links: TestLinks = {}) {
    this.settings = settings;
    this.#links = links;
    this.thread = new TestProxyThread(0);
  }

  async start(): Promise<this> {
    const nodeLog = new NodeLog(this.settings.nodeId);
    const log = createLineLogger({ node: this.settings.nodeId, thread: 'control' }, (line) => {
      this.logLines.push(line);
      nodeLog.append(line);
    });
    this.handle = await startControl(
      this.settings,
      {
        ...this.#links,
        memory: memory(),
        proxyPorts: [{ threadId: 0, port: this.thread.controlPort }],
        onFatal: (_code, message) => (this.fatal = message),
        onEnd: (how) => (this.ended = how),
      },
      log,
    );
    return this;
  }

  async stop(): Promise<void> {
    await this.handle?.close({ deadlineMs: CLOSE_DEADLINE_MS });
    this.handle = null;
    this.thread.close();
  }

  /** Sends a request to the node's API. `path` may include a query. */
  request(path: string, { method = 'GET', headers = {}, body }: TestRequest = {}): Promise<TestResponse> {
    const isText = typeof body === 'string' || Buffer.isBuffer(body);
    const payload = body === undefined ? null : isText ? body : JSON.stringify(body);
    const type = payload === null ? {} : { 'content-type': 'application/json' };
    const { host, port } = this.settings.apiListen;
    const send = this.settings.apiTls === null ? httpRequest : httpsRequest;
    const trust = { rejectUnauthorized: false };
    return new Promise((resolve, reject) => {
      const request = send({ host, port, path, method, agent: false, headers: { ...type, ...headers }, ...trust });
      request.on('error', reject);
      request.on('response', (response) => {
        let text = '';
        response.setEncoding('utf8');
        response.on('data', (chunk: string) => (text += chunk));
        response.on('error', reject);
        response.on('end', () => {
          resolve({ status: response.statusCode ?? 0, headers: response.headers, text, body: parsed(text) });
        });
      });
      request.end(payload ?? undefined);
    });
  }

  whenReady(): Promise<TestResponse> {
    return waitFor(`${this.settings.nodeId} ready`, async () => {
      if (this.fatal !== null) throw new FatalError(this.fatal);
      const response = await this.request('/ready');
      // Check `operational`, because a node without listeners is never ready for traffic.
      if (response.body?.operational !== true) throw new Error(response.text);
      return response;
    });
  }

  /** Waits until an upgrade has raised the cluster to the level of this node. */
  async whenLevelRaised(headers: Record<string, string> = {}): Promise<void> {
    const level = this.settings.featureLevel ?? FEATURE_LEVEL;
    await waitFor(`feature level ${level}`, async () => {
      const { text } = await this.request('/v1/audit?consistency=local', { headers });
      return text.includes(`feature level ${level}`);
    });
  }
}

export class TestCluster {
  readonly directory: string;
  readonly nodes: TestNode[] = [];
  readonly #overrides: Partial<ControlSettings>;
  readonly #links: TestLinks;

  constructor(overrides: Partial<ControlSettings> = {}, links: TestLinks = {}) {
    this.#links = links;
    this.directory = mkdtempSync(join(tmpdir(), 'flotilla-control-'));
    this.#overrides = overrides;
  }

  /** Starts the initial members, named n1, n2 and so on. */
  async start(count: number): Promise<TestNode[]> {
    const ports = await freePorts(count * 2);
    const peers = Array.from({ length: count }, (_, at) => ({
      id: `n${at + 1}`,
      host: '127.0.0.1',
      port: ports[count + at] ?? 0,
    }));
    const nodes = peers.map(
      ({ id, port }, at) => new TestNode(this.#settings({ id, api: ports[at] ?? 0, raft: port, peers }), this.#links),
    );
    this.nodes.push(...nodes);
    await Promise.all(nodes.map((node) => node.start()));
    return nodes;
  }

  /** Starts a single node from a backup of the state, which must have no pins. */
  async startFrom(state: ReadonlyState, headers: Record<string, string> = {}): Promise<TestNode> {
    restoreInto(join(this.directory, 'n1'), JSON.parse([...captureBackup(state, true)].join('')) as Backup);
    const [node] = (await this.start(1)) as [TestNode];
    await waitFor(
      'a member',
      async () => (await node.request('/v1/backup', { headers })).body?.tables?.members.length === 1,
    );
    await waitFor('the floor', async () => (await node.request('/ready?load=true')).body.featureLevel >= FLOOR.level);
    return node;
  }

  /** Starts a node that joins the cluster through `member`. `own` overrides the settings of the cluster. */
  async join(id: string, member: TestNode, own: Partial<ControlSettings> = {}): Promise<TestNode> {
    const [api = 0, raft = 0] = await freePorts(2);
    const settings = this.#settings({ id, api, raft, peers: [] });
    const node = new TestNode({ ...settings, join: member.settings.apiListen, ...own }, this.#links);
    this.nodes.push(node);
    return node.start();
  }

  /** Restarts a node on its existing data directory, optionally with changed settings. */
  async restart(node: TestNode, changes: Partial<ControlSettings> = {}): Promise<TestNode> {
    await node.stop();
    const restarted = new TestNode({ ...node.settings, ...changes }, this.#links);
    this.nodes[this.nodes.indexOf(node)] = restarted;
    return restarted.start();
  }

  async leader(): Promise<TestNode> {
    return waitFor('a leader', async () => {
      for (const node of this.nodes) {
        if (node.handle === null) continue;
        const { body } = await node.request('/v1/status');
        if (body.role === 'leader' && body.quorum === true) return node;
      }
      return null;
    });
  }

  async close(): Promise<void> {
    // Stop the nodes one at a time, so that each leader can hand over immediately.
    for (const node of this.nodes) await node.stop();
    rmSync(this.directory, { recursive: true, force: true });
  }

  #settings(own: {
    readonly id: string;
    readonly api: number;
    readonly raft: number;
    readonly peers: ControlSettings['peers'];
  }): ControlSettings {
    return {
      nodeId: own.id,
      clusterName: 'test',
      dataDir: join(this.directory, own.id),
      apiListen: { host: '127.0.0.1', port: own.api },
      apiAdvertise: null,
      bindAddress: '127.0.0.1',
      portOffset: 0,
      raftListen: { host: '127.0.0.1', port: own.raft },
      raftAdvertise: null,
      peers: own.peers,
      join: null,
      tokens: [],
      raftTls: null,
      apiTls: null,
      clusterSecret: 'between us',
      seedConfig: null,
      version: '0.0.0',
      ...this.#overrides,
    };
  }
}

function memory(): ControlMemory {
  return {
    inFlight: new SharedArrayBuffer(BACKEND_SLOTS_MAX * Int32Array.BYTES_PER_ELEMENT),
    connections: new SharedArrayBuffer(64 * Int32Array.BYTES_PER_ELEMENT),
  };
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}
