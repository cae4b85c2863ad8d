/** Tests metric parsing, rates and rendering for `flotilla top`. */
import { describe, expect, it } from 'vitest';
import { clusterLoads } from '../output/index.ts';
import { clipped, clippedLine } from './index.ts';
import { Rates } from './rates.ts';
import { parseSamples, sumOf } from './samples.ts';
import { renderTop } from './screen.ts';
import type { TopBackend, TopView } from './source.ts';

const backend = (id: string, perSecond: number, errorsPerSecond: number): TopBackend => ({
  pool: 'api',
  backend: id,
  verdict: id === 'b2' ? 'down' : 'up',
  reason: '',
  observers: 'n1 ✓',
  weight: 100,
  open: id === 'b3' ? 7 : 1,
  queued: id === 'b2' ? 2 : 0,
  sharedQueued: 5,
  perSecond,
  errorsPerSecond,
  p50Ms: id === 'b1' ? null : 0.4,
  p99Ms: id === 'b1' ? null : 2_000 / perSecond,
});

const view: TopView = {
  server: '127.0.0.1:7401',
  counted: ['n1'],
  uncounted: [],
  leader: 'n1',
  quorum: true,
  revision: 7,
  nodes: [
    {
      id: 'n1',
      role: 'leader',
      alive: true,
      ready: true,
      drain: null,
      appliedIndex: 12,
      digest: '0123456789abcdef',
      connections: 3,
      eventLoopDelayMs: 1,
      uptimeMs: 90_000,
      perSecond: 15,
    },
  ],
  backends: [backend('b1', 5, 0), backend('b2', 9, 0), backend('b3', 1, 2)],
};

const order = (text: string): string[] => [...text.matchAll(/\bb[123]\b/g)].map(([id]) => id);

describe('top', () => {
  it('sums samples by backend, ignoring other labels', () => {
    const samples = parseSamples(
      [
        '# TYPE flotilla_requests_total counter',
        'flotilla_requests_total{listener="web",pool="api",backend="b1",code_class="2xx"} 4',
        'flotilla_requests_total{listener="tls",pool="api",backend="b1",code_class="5xx"} 3',
        'flotilla_requests_total{listener="a\\"b",pool="api",backend="b2",code_class="2xx"} 1e3 1700000000000',
        'up 1',
      ].join('\n'),
    );
    expect([...sumOf(samples, 'flotilla_requests_total', () => true)]).toEqual([
      ['api/b1', 7],
      ['api/b2', 1000],
    ]);
    expect([...sumOf(samples, 'flotilla_requests_total', ({ code_class }) => code_class === '5xx')]).toEqual([
      ['api/b1', 3],
    ]);
  });

  it('sums rates over nodes and includes a node only after two consecutive readings', () => {
    const counts = (b1: number, failed: number) =>
      parseSamples(
        `flotilla_requests_total{pool="api",backend="b1",code_class="2xx"} ${b1}\n` +
          `flotilla_requests_total{pool="api",backend="b1",code_class="5xx"} ${failed}\n` +
          `flotilla_failures_total{pool="api",backend="b1",retried="false"} ${failed}\n`,
      );
    const rates = new Rates();
    rates.update(new Map([['n1', counts(100, 0)]]), 0);
    expect(rates.byBackend.size).toBe(0);
    expect(rates.ofBackend('api/b1')).toBeNull();
    rates.update(
      new Map([
        ['n1', counts(120, 4)],
        ['n2', counts(900, 0)],
      ]),
      2_000,
    );
    expect(rates.ofBackend('api/never-asked')).toEqual({ perSecond: 0, errorsPerSecond: 0 });
    expect(rates.byBackend.get('api/b1')).toEqual({ perSecond: 12, errorsPerSecond: 2 });
    rates.update(
      new Map([
        ['n1', counts(130, 4)],
        ['n2', counts(920, 0)],
      ]),
      4_000,
    );
    expect(rates.byBackend.get('api/b1')).toEqual({ perSecond: 15, errorsPerSecond: 0 });
    expect(rates.byNode.get('n2')).toEqual({ perSecond: 10, errorsPerSecond: 0 });
    // n1 has restarted, so its counters are reset.
    rates.update(
      new Map([
        ['n1', counts(5, 0)],
        ['n2', counts(940, 0)],
      ]),
      6_000,
    );
    expect(rates.byBackend.get('api/b1')).toEqual({ perSecond: 10, errorsPerSecond: 0 });
  });

  it('takes errors from the failures that clients saw, even for a backend that has completed no request', () => {
    const counts = (count: number) => {
      const text = ['false', 'true'].map(
        (retried) => `flotilla_failures_total{pool="db",backend="b1",retried="${retried}"} ${count}`,
      );
      return new Map([['n1', parseSamples(text.join('\n'))]]);
    };
    const rates = new Rates();
    rates.update(counts(1), 0);
    rates.update(counts(7), 2_000);
    expect(rates.ofBackend('db/b1')).toEqual({ perSecond: 0, errorsPerSecond: 3 });
  });

  it('clips a line to the terminal width and keeps its colors', () => {
    expect(clippedLine('\u001b[1mname\u001b[22m and more', 6)).toBe('\u001b[1mname\u001b[22m a');
    expect(clippedLine('short', 80)).toBe('short');
  });

  it('renders nodes and backends in the chosen sort order', () => {
    const text = renderTop(view, 'name');
    expect(text).toContain('leader n1');
    expect(text).toContain('1 of 1 nodes ready, 2 of 3 backends up');
    expect(text).toContain('01234567');
    expect(order(text)).toEqual(['b1', 'b2', 'b3']);
    expect(order(renderTop(view, 'requests'))).toEqual(['b2', 'b1', 'b3']);
    expect(order(renderTop(view, 'errors'))).toEqual(['b3', 'b1', 'b2']);
    expect(order(renderTop(view, 'latency'))).toEqual(['b3', 'b2', 'b1']);
    expect(text).toMatch(/b3 .* 0\.4 ms +2\.0 s/);
  });

  it('sorts by load, shows both queues, and names the nodes whose load is missing', () => {
    const text = renderTop({ ...view, uncounted: ['n2'] }, 'load');
    expect(text).toMatch(/b3 .* 7 +5 shared.*b2 .* 1 +2 \+ 5 shared.*b1 .*load excludes n2/s);
  });

  it('says which backends are avoided or overloaded and why, even on a narrow terminal', () => {
    const avoided = { state: 'avoided', reason: 'slower than its peers (n1)', nodes: [] } as const;
    const overloaded = { state: 'overloaded', reason: 'limit 4 (n1)', nodes: [] } as const;
    const backends = [
      { ...backend('b1', 1, 0), condition: avoided },
      { ...backend('b2', 1, 0), condition: avoided },
      { ...backend('b3', 1, 0), condition: overloaded },
    ];
    const text = clipped(renderTop({ ...view, backends }, 'name', 80, 24), 24, 80);
    expect(text).toMatch(/api\/b1 is avoided: slower than its peers \(n1\).*api\/b3 is overloaded: limit 4 \(n1\)/s);
    expect(text).toMatch(/b1 +avoided .*b2 +down .*b3 +overloaded .* 5 shared/s);
  });

  it('shows NO QUORUM when the quorum is lost', () => {
    expect(renderTop({ ...view, leader: null, quorum: false }, 'name')).toContain('NO QUORUM');
  });
});

it('reports how many lines do not fit on the screen', () => {
  const text = Array.from({ length: 30 }, (_, at) => `line ${at}`).join('\n');
  const shown = clipped(text, 24, 80).split('\r\n');
  expect(shown).toHaveLength(23);
  expect(shown.at(-2)).toContain('8 more lines');
  expect(shown.at(-1)).toBe('line 29');
  expect(clipped('a\nb', 24, 80)).toBe('a\r\nb');
});

it('clips a line with colored parts from the right', () => {
  expect(clippedLine('abc\u001b[32mdef\u001b[39mghi', 5)).toBe('abc\u001b[32mde\u001b[39m');
});

it('shortens long names in the middle on narrow terminals', () => {
  const long = {
    ...view,
    backends: [backend('a-name-of-many-letters-1', 1, 0), backend('a-name-of-many-letters-2', 1, 0)],
  };
  expect(renderTop(long, 'name', 80)).toContain('a-name-o…tters-1');
  expect(renderTop(long, 'name', 80)).toContain('a-name-o…tters-2');
  expect(renderTop(long, 'name', 200)).toContain('a-name-of-many-letters-1');
});

it('shows the backends and a failed node among fifty nodes on a small screen', () => {
  const nodes = Array.from({ length: 50 }, (_, at) => ({
    ...view.nodes[0]!,
    id: `n${at}`,
    role: 'learner',
    ready: at !== 47,
  }));
  const fleet = { ...view, nodes, counted: nodes.map(({ id }) => id) };
  expect(clipped(renderTop(fleet, 'name', 80, 24), 24, 80)).toMatch(/n47 .*38 more.*b3 .*include 50 nodes/s);
  expect(renderTop(fleet, 'name')).toMatch(/n9 .*n10 .*n49 /s);
});

it('separates the queues of a backend and its pool, and reports no open count for an old server', () => {
  const usage = { pool: 'api', requests: 0, errors: 0, p50Ms: null, p99Ms: null };
  const parts = { pools: [{ ...usage, queued: 7 }], backends: [{ ...usage, backend: 'b1', queued: 2 }] };
  const old = { windowMs: 1, listeners: [], routes: [], filters: [], nodes: [], ...parts };
  expect(clusterLoads(old)('api', 'b1')).toEqual({ open: null, queued: 2, sharedQueued: 5 });
  expect(clusterLoads({ ...old, open: 0 })('api', 'b2')).toEqual({ open: 0, queued: 0, sharedQueued: 5 });
});
