/** Breaks each "never" of docs/overload.md, and the rules that compare like with like. */
import { type Mutation, mutation, type Tests } from '../mutation.ts';

const DATAPLANE = 'packages/dataplane/src';

const socketTests = (name: string, title: string): Tests => ({ file: `${DATAPLANE}/request/${name}.test.ts`, title });
const hedge = (title: string): Tests => socketTests('retries/hedge', title);
const avoidance = (title: string): Tests => socketTests('avoidance', title);
const queue = (title: string): Tests => socketTests('adaptive-queue', title);

const rule = (name: string, file: string, change: readonly [string, string], tests: Tests): Mutation =>
  mutation(name, `${DATAPLANE}/${file}.ts`, change, tests);

/** Removes a statement or a part of a condition. */
const without = (text: string): [string, string] => [text, ''];

const SECOND_ATTEMPTS = [
  rule(
    'hedges by default',
    'request/retries/retry',
    without('pool?.spec.retry.hedge === true && '),
    hedge('without hedge'),
  ),
  rule('hedges a POST', 'request/retries/retry', without(' && SAFE.has(head.method)'), hedge('a POST without a body')),
  rule(
    'hedges a body',
    'request/retries/retry',
    ['isPlain = !head.hasBody && ', 'isPlain = '],
    hedge('a GET with a body'),
  ),
  rule('hedges NTLM', 'request/retries/retry', without(' && !head.hasConnectionAuth && own === null'), hedge('NTLM')),
  rule(
    'lets a second 4xx win',
    'request/retries/hedge',
    ['const hasLost = status >= 400', 'const hasLost = status >= 500'],
    hedge('used up a token'),
  ),
  rule('hedges a session', 'adaptive/adaptive-request', without('!this.#isBound && '), avoidance('that pauses')),
];

const AVOIDANCE = [
  rule(
    'avoids more than half of the backends',
    'adaptive/avoidance',
    without(' || 2 * (others.filter(isAvoided).length + 1) > others.length + 1'),
    avoidance('at most half'),
  ),
  rule(
    'compares with a backend that responds only with 404',
    'adaptive/avoidance',
    without(' && isComparable(peer, kind)'),
    avoidance('quicker with a 404'),
  ),
  rule(
    'counts POSTs and GETs together',
    'adaptive/observed-request',
    ["this.isWrite = method !== 'GET'", "this.isWrite = false && method !== 'GET'"],
    avoidance('good GETs'),
  ),
  rule(
    'counts assets and pages together',
    'adaptive/request-class',
    ['(table[cell + CLASS.recentMs] as number) < QUICK_MS', 'false'],
    avoidance('good assets'),
  ),
  rule(
    'avoids a backend that warms up',
    'adaptive/observed-request',
    without('isWarmingUp ? Infinity : '),
    avoidance('has just started'),
  ),
  rule(
    'holds a backend to the speed of a placeholder',
    'adaptive/observed-request',
    ['if (cell < 0) return this.#hasLeft ?', 'if (true) return true ?'],
    avoidance('placeholder'),
  ),
  rule(
    'prefers a peer whose late requests are excused',
    'adaptive/avoidance',
    ['2 * peers.filter(isExcused)', '0 * peers.filter(isExcused)'],
    hedge('if all hang'),
  ),
  mutation(
    'excuses the timeouts of a backend whose peers pass their checks',
    'packages/controlplane/src/features/health/late-checks.ts',
    ['return 2 * passing', 'return 0 * passing'],
    { file: 'packages/controlplane/src/features/health/late-checks.test.ts', title: 'checks of its peer' },
  ),
];

const QUEUE = [
  rule(
    'holds requests without a backlog',
    'adaptive/adaptive-request',
    without('!pool.hasBacklog || this.#isBelowFloor || '),
    queue('holds no request'),
  ),
  rule(
    'holds assets and long polls',
    'adaptive/adaptive-request',
    without(' || !this.needsWorker'),
    queue('passes the queue'),
  ),
  rule('limits by default', 'adaptive/adaptive-request', without('!pool.learnsLimit || '), queue('passes the limit')),
  rule(
    'holds reads behind a flood of writes',
    'adaptive/adaptive-request',
    ['(this.share.areWritesHeavy)', '(false)'],
    queue('a flood of writes'),
  ),
  rule('holds writes', 'adaptive/adaptive-request', without(' || this.isWrite'), queue('passes the limit')),
  rule(
    'holds a path by default',
    'adaptive/adaptive-pool',
    ['this.pool.spec.reserveWorkers === true', 'true'],
    queue('with reserveWorkers false'),
  ),
  rule(
    'lets a request time out at a limit that was found',
    'upstream/selector',
    ['isAdaptiveWait ? NO_QUEUE_LIMITS : spec.upstream', 'spec.upstream'],
    queue('beyond queueTimeoutMs'),
  ),
  rule(
    'lets the queue grow without a bound',
    'adaptive/adaptive-request',
    ['(this.isQueued || waitingCount <', '(true || waitingCount <'],
    queue('a full queue'),
  ),
];

export const MUTATIONS: readonly Mutation[] = [...SECOND_ATTEMPTS, ...AVOIDANCE, ...QUEUE];
