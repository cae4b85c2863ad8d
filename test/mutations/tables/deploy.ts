/** Breaks each stop and each "never" of docs/deploy.md. */
import { type Mutation, mutation, type Tests } from '../mutation.ts';

const FOLDER = 'packages/cli/src/commands/operations/deploy';
const PAGES = 'packages/cli/src/releases/pages';
const TRAFFIC = 'packages/shared/src/releases';

const unit = (name: string, title: string): Tests => ({ file: `${FOLDER}/${name}.test.ts`, title });
const model = (title: string): Tests => unit('deployment', title);
const rejection = (title: string): Tests => unit('rejection', title);
const leftovers = (title: string): Tests => unit('leftovers', title);
const cluster = (title: string): Tests => ({ file: 'test/integration/commands.test.ts', title });

const rule = (name: string, file: string, change: readonly [string, string], tests: Tests): Mutation =>
  mutation(name, `${FOLDER}/${file}.ts`, change, tests);

const pageRule = (name: string, change: readonly [string, string], title: string): Mutation =>
  mutation(name, `${PAGES}.ts`, change, { file: `${PAGES}.test.ts`, title });
const trafficRule = (name: string, file: string, change: readonly [string, string], title = ''): Mutation =>
  mutation(name, `${TRAFFIC}/${file}.ts`, change, { file: `${TRAFFIC}/step.test.ts`, title });

const worseRule = (name: string, file: string, change: readonly [string, string], title: string): Mutation =>
  mutation(name, `${TRAFFIC}/${file}.ts`, change, { file: `${TRAFFIC}/worse.test.ts`, title });

/** Removes a statement or a part of a condition. */
const without = (text: string): [string, string] => [text, ''];
const never = (condition: string): [string, string] => [`if (${condition})`, 'if (false)'];

const PROBES = [
  rule('ignores a worse page', 'update', never('objection !== null'), rejection('never takes out a second server')),
  rule(
    'ignores a failed check after the command',
    'examiner',
    never('failed !== undefined'),
    rejection('fails its check'),
  ),
  pageRule('accepts a 4xx as a good page', never('status >= 400'), 'grades responses'),
  pageRule('accepts a broken body', never('!ok'), 'grades responses'),
  pageRule('accepts a page without its files', without(' - missingFiles.length'), 'lacks a file'),
  pageRule('accepts a redirect to an installer', without('movedTo === null ? GRADES.good : '), 'an installer'),
  pageRule('probes routes that may be actions', never('!isSafe(route)'), 'no exact paths'),
  rule(
    'takes a rejected release as the baseline',
    'examiner',
    never('turn.isSuspect'),
    rejection('does not take its broken release as the next baseline'),
  ),
  rule(
    'takes a deployed server as the baseline',
    'examiner',
    without(' && !this.#touched.has(addressOf(each))'),
    rejection('does not excuse a broken page'),
  ),
  rule(
    'forgets the baseline of a failed run',
    'turn',
    ["decodeGrades(baseline ?? '')", "decodeGrades('')"],
    leftovers('compares with the pages from before a failed run'),
  ),
];

const REAL_REQUESTS = [
  rule(
    'ignores the verdict after a step',
    'deployment',
    ['proofDeadline });\n    if (findings.length > 0)', 'proofDeadline });\n    if (false)'],
    rejection('fails real requests on the last server'),
  ),
  rule(
    'ignores the verdict after a drain',
    'deployment',
    ['if (findings.length > 0) {', 'if (false) {'],
    rejection('restores the last old server'),
  ),
  rule(
    'gives the last old server no chance to return',
    'deployment',
    ['isLast ? watch.lastChance', 'false ? watch.lastChance'],
    rejection('restores the last old server'),
  ),
  rule(
    'takes out the last old server before --watch has passed',
    'traffic-watch',
    never("lastOld === 'in-service' && this.#isTooYoung()"),
    rejection('keeps the last old server for --watch'),
  ),
  rule(
    'ignores a deployed server that has failed',
    'traffic-watch',
    ['[...failed, ...named]', 'named'],
    rejection('stops if a server that it has deployed'),
  ),
  rule(
    'continues without proof after real requests have failed',
    'deployment',
    ['if (!needsProof || watch.isProven(latest)) return;', 'return;'],
    rejection('demands real requests'),
  ),
  ...['error', 'hang', 'denied', 'refused', 'redirect', 'missing', 'moved', 'borrowed'].map((result) =>
    worseRule(
      `ignores the class ${result}`,
      'worse',
      ['counts[result] === 0', `result === '${result}' || counts[result] === 0`],
      'stops a release',
    ),
  ),
  trafficRule('ignores an avoided server', 'step', without(', ...findAvoided(traffic, inspection)'), 'stays avoided'),
  worseRule('rejects renamed images', 'worse', never("result === 'borrowed'"), 'has renamed its images'),
  worseRule(
    'rejects a release for a bot',
    'worse',
    ['leftOut = leftOutOf(suspect)', 'leftOut = null'],
    'all the errors of a bot',
  ),
  worseRule('ignores what the old servers share', 'worse', ['[meanwhile, ...peers]', 'peers'], 'both releases begin'),
  rule(
    'takes the servers of an earlier --only as the baseline',
    'deployment',
    without(', ...history.partial'),
    rejection('an earlier --only'),
  ),
  trafficRule(
    'waits for an old server that has stopped working',
    'step',
    without('haveAllStopped || '),
    'serves nothing after a few errors',
  ),
];

const REJECTION = [
  rule(
    'leaves a server with a worse page in service',
    'rejection',
    ["signal: 'probes', leaves: true", "signal: 'probes', leaves: false"],
    rejection('stays and is named'),
  ),
  rule(
    'leaves a server that fails real requests in service',
    'rejection',
    ['leaves: leaving.includes(backend)', 'leaves: false'],
    rejection('fails real requests on the last server'),
  ),
  rule(
    'leaves the other servers with a rejected release in service',
    'rejection',
    without(' || canSpare'),
    rejection('leaves with the worse server'),
  ),
  rule(
    'takes out most of a pool with a rejected release',
    'servers',
    without(', Math.floor(wanted.length / 2)'),
    rejection('stays and is named'),
  ),
  rule(
    'records a rejected deployment as unfinished',
    'deployment',
    ["isRejected ? 'rejected' : 'unfinished'", "'unfinished'"],
    cluster('reports it as a problem'),
  ),
  rule(
    'ignores the markers of version 0.7.0',
    'ledger',
    ['this.#markers.read(usage)', '{ note: null, hasHold: false, isUntouched: false, pages: null }'],
    leftovers('has left in leases'),
  ),
  rule(
    "takes out a pool's only server for a worse page",
    'turn',
    ['inventory.othersInService(usage) > 0', 'true'],
    rejection("keeps a pool's only server enabled"),
  ),
  rule(
    'takes out worse servers although no better one remains',
    'servers',
    never('serving.every((each) => targets.has(targetOf(each)))'),
    unit('servers', 'removes worse servers only'),
  ),
  rule(
    'begins a repeated deployment with another server',
    'deployment',
    ['servers.inOrder(selected(this.#run, inventory), unfinished, touched)', 'selected(this.#run, inventory)'],
    leftovers('begins with the servers of an interrupted run'),
  ),
  rule(
    'does not restore the old server that a killed run has drained',
    'leftovers',
    ['note !== null && isUntouched', 'false'],
    leftovers('at whichever write the previous run was killed'),
  ),
];

const CAPACITY = [
  rule(
    'drains a server that a pool cannot spare',
    'deployment',
    never('shortage !== undefined'),
    model('does not even drain'),
  ),
  rule(
    'ignores --min-in-service in other pools',
    'servers',
    ['return Math.min(reserve.minInService, Math.max(0, addresses.size - 1));', 'return 0;'],
    model('refuses a server that another pool cannot spare'),
  ),
  rule(
    'continues a drain after the other servers have failed',
    'drain',
    never('this.#isNeeded(usage)'),
    model('the other one fails during its drain'),
  ),
  rule(
    'deploys the first server with others',
    'deployment',
    without('this.#deployed.length === 0 ? 1 : '),
    model('deploys one server alone and then several'),
  ),
  rule(
    'deploys the last server with others',
    'servers',
    ['queue.length - 1))', 'queue.length))'],
    unit('servers', 'fills a batch'),
  ),
  rule(
    'fills a batch beyond --min-in-service',
    'servers',
    without('if (findShortage([...batch, server], all, limits) === undefined) '),
    unit('servers', 'fills a batch'),
  ),
  rule(
    'deploys healthy servers before failed ones',
    'servers',
    ["5 + Number(backend.verdict === 'up') : 3;", "5 + Number(backend.verdict === 'up') : 7;"],
    unit('servers', 'failed servers first'),
  ),
  rule(
    'deploys replicas that would look dead',
    'deployment',
    ['!(await examiner.canCheck(first))', 'false'],
    model('whose replicas would look dead'),
  ),
];

const DRAIN = [
  rule(
    'leaves a server in service in its other pools',
    'drain',
    ['= turn.members;', '= turn.members.slice(0, 1);'],
    model('takes a server out of all its pools'),
  ),
  rule(
    'does not wait for open requests',
    'drain',
    [
      'const usage = await this.#wait(({ idle }) => idle, this.#timeoutMs);',
      'const usage = await this.#wait(() => true, 0);',
    ],
    model('waits for open requests'),
  ),
  rule(
    'runs the command before all nodes have confirmed the maintenance',
    'drain',
    never('!isConfirmed(usage)'),
    model('a node has not confirmed'),
  ),
  rule(
    'runs the command for a busy server despite --strict',
    'drain',
    never('!idle && this.#context.options.strict === true'),
    cluster('stops at endless work with --strict'),
  ),
  rule(
    'does not wait for sticky sessions',
    'drain',
    never("before.verdict !== 'down'"),
    cluster('gives a sticky session the time of the drain'),
  ),
  mutation(
    'does not wait for the connections of the kernel engine',
    'packages/controlplane/src/features/backend-usage/cluster-usage.ts',
    never("backend.config.state === 'draining' && usesKernel(state, ref.pool)"),
    { file: 'packages/controlplane/src/features/backend-usage/cluster-usage.test.ts' },
  ),
];

const OPERATORS = [
  rule(
    'deploys a backend that an operator has taken out',
    'deployment',
    ["state === 'enabled' || turn.isUnfinished", 'true'],
    model('skips backends that are out of service'),
  ),
  rule(
    'deploys a backend of weight 0',
    'deployment',
    ['server.weight === 0 ?', 'false ?'],
    model('skips backends that are out of service'),
  ),
  rule(
    'enables a backend that an operator has drained in another pool',
    'turn',
    ["wasDraining ? 'draining' : 'enabled'", "'enabled'"],
    model('keeps the states that an operator has set'),
  ),
  rule(
    'enables a backend that an operator has taken over',
    'turn',
    ['usage !== null && (await this.#owns(usage))', 'usage !== null'],
    model('if an operator takes it over'),
  ),
];

const INTERRUPTIONS = [
  rule('takes a failed command for a success', 'update', never('code !== 0'), model('a batch that fails')),
  rule('continues after a failed step', 'deployment', never('errors.length > 0'), model('a batch that fails')),
  rule(
    'enables a server whose command has failed',
    'deployment',
    ['turns.filter(({ hasRun }) => !hasRun)', 'turns'],
    model('a batch that fails'),
  ),
  rule(
    'leaves an untouched server out of service',
    'deployment',
    ['turns.filter(({ hasRun }) => !hasRun)', '[]'],
    leftovers('interrupted before the command'),
  ),
  rule(
    'enables a broken server after an interruption',
    'update',
    without('if (last === null) '),
    leftovers('restores a finished server only if it is sound'),
  ),
  rule(
    'locks only the deployed pool',
    'servers',
    ['? each.pool : []', '? (servers[0]?.pool ?? []) : []'],
    model('takes a server out of all its pools'),
  ),
  rule(
    'runs beside another deployment',
    'locks',
    ['const name = deployLeaseName(pool);', 'const name = deployLeaseName(pool) + String(process.pid);'],
    cluster('refuses a second run'),
  ),
  mutation(
    'lets the command run although the lock is not renewed',
    'packages/cli/src/commands/operations/lock-watchdog.ts',
    without('timers = [at(terminateAtMs, terminate), at(killAtMs, kill)];'),
    { file: 'test/integration/lock.test.ts', title: 'ends the job of a suspended holder' },
  ),
  rule(
    "sends a node's token to a member without TLS",
    'spare-servers',
    ["server.protocol === 'https:' ?", 'true ?'],
    unit('spare-servers', 'withholds the token'),
  ),
];

export const MUTATIONS = [PROBES, REAL_REQUESTS, REJECTION, CAPACITY, DRAIN, OPERATORS, INTERRUPTIONS].flat();
