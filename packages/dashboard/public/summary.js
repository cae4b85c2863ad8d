// @ts-check
/** Summarizes the state of the cluster for the status banner: what is wrong, what it means and what to do. */
import { count, duration, listed } from './format.js';

/** @import { ApiResponse, BackendHealth, MemberStatus, NodeStatus } from '@flotilla/shared/api' */

/** Limits the height of the banner. The Backends page has the full list. */
const BACKENDS_NAMED_COUNT = 5;
const NODES_NAMED_COUNT = 5;
/** Clusters up to this size fit on the screen, so their nodes keep a fixed order. */
const NODES_KEPT_COUNT = 8;

/** @typedef {ApiResponse<'GET /v1/pools/:name'>} Pool */
/** @typedef {{ tone: 'good' | 'warn' | 'bad', title: string, details: string[] }} Summary */

/** @param {string[]} names */
const are = (names) => (names.length === 1 ? 'is' : 'are');

/** @param {Pick<BackendHealth, 'verdict' | 'avoidedHere'>} health */
export const isDown = ({ verdict, avoidedHere }) => (verdict !== 'up' && verdict !== 'unknown') || avoidedHere;

/** @param {MemberStatus} member @returns {[import('./format.js').Tone, string]} */
export function nodeStatus(member) {
  if (!member.alive) return ['bad', 'down'];
  if (member.drain?.fence) return ['warn', member.drain.fence.healing ? 'healing' : 'fenced'];
  if (member.drain !== null) return ['warn', member.drain.phase === 'drained' ? 'drained' : 'draining'];
  if (member.witness) return ['good', 'witness'];
  return member.ready ? ['good', 'ready'] : ['warn', 'not ready'];
}

const TONES = ['bad', 'warn', 'good'];

/** In large clusters, sorts nodes that need attention first. @param {readonly MemberStatus[]} members */
export function unhealthyFirst(members) {
  if (members.length <= NODES_KEPT_COUNT) return members;
  const rank = (/** @type {MemberStatus} */ member) => TONES.indexOf(nodeStatus(member)[0]);
  return members.toSorted((a, b) => rank(a) - rank(b) || a.id.localeCompare(b.id, 'en', { numeric: true }));
}

/** @param {string[]} names */
const named = (names) => (names.length <= NODES_NAMED_COUNT ? listed(names) : count(names.length, 'node'));

/**
 * @param {NodeStatus} status @param {readonly MemberStatus[]} members @param {readonly BackendHealth[]} health
 * @param {readonly Pool[]} pools empty until they have loaded
 * @returns {Summary}
 */
export function summary(status, members, health, pools) {
  const gone = members.filter(({ alive }) => !alive).map(({ id }) => id);
  const problems = [...nodeProblems(members), ...backendProblems(health, pools), ...status.warnings];
  if (!status.quorum) {
    return {
      tone: 'bad',
      title: `No quorum${gone.length === 0 ? '' : `: ${status.node.id} cannot reach ${named(gone)}`}`,
      details: [
        `Traffic continues with the state from ${duration(status.staleMs ?? 0)} ago. This node avoids backends that it cannot reach.`,
        'Changes are refused until a majority is available again. Start the missing nodes or repair the network, and the cluster recovers automatically.',
        ...backendProblems(health, pools),
        ...status.warnings,
      ],
    };
  }
  if (gone.length > 0)
    return {
      tone: 'warn',
      title: `${named(gone)} ${are(gone)} down`,
      details: [
        `The other nodes handle the traffic. Start ${named(gone)} again. If the machine is lost, remove the node on the Nodes page.`,
        ...problems,
      ],
    };
  if (status.revision === 0)
    return {
      tone: 'warn',
      title: 'No configuration yet',
      details: ['The nodes are running and waiting for their first listener and pool.'],
    };
  if (problems.length > 0) return { tone: 'warn', title: 'Needs attention', details: problems };
  const ready = members.filter(({ ready: isReady }) => isReady).length;
  return {
    tone: 'good',
    title: `Healthy: ${count(ready, 'node')} ready, ${count(health.length, 'backend')} up`,
    details: [],
  };
}

/** @param {readonly MemberStatus[]} members @returns {string[]} */
function nodeProblems(members) {
  const troubled = members.filter(({ alive, ready, witness }) => alive && !ready && !witness);
  const unnamed = troubled.length - NODES_NAMED_COUNT;
  return [
    ...troubled
      .slice(0, NODES_NAMED_COUNT)
      .map(({ id, drain, reasons }) =>
        drain === null || drain.fence
          ? `${id} is not ready: ${drain === null ? reasons.join('; ') : drain.reason}`
          : drain.phase === 'drained'
            ? `${id} is out of service (drained). Return it to service on the Nodes page.`
            : `${id} is being drained. The Nodes page shows the progress.`,
      ),
    ...(unnamed > 0 ? [`… and ${count(unnamed, 'more node')} not in service`] : []),
  ];
}

/** Returns the names of the pools in which all backends are down. @param {readonly BackendHealth[]} health */
export function poolsDown(health) {
  const alive = new Set(health.filter((item) => !isDown(item)).map(({ pool }) => pool));
  return [...new Set(health.map(({ pool }) => pool))].filter((pool) => !alive.has(pool));
}

/** Returns true if state and weight allow new requests. @param {Pool['backends'][number]} backend */
export const isInService = ({ state, weight }) => state === 'enabled' && weight > 0;

/** @param {string} name @param {readonly Pool[]} pools @param {readonly BackendHealth[]} health */
function poolDownText(name, pools, health) {
  const problem = `All backends of pool ${name} are down`;
  const pool = pools.find((item) => item.name === name);
  if (pool === undefined) return `${problem}.`;
  // `failOpen` ignores verdicts, but not states and weights.
  const excluded = new Set(pool.backends.filter((backend) => !isInService(backend)).map(({ id }) => id));
  return pool.failOpen && health.some((item) => item.pool === name && !excluded.has(item.backend))
    ? `${problem}; requests are still sent to them because failOpen is set.`
    : `${problem}; its requests fail with 503.`;
}

/** @param {readonly BackendHealth[]} health @param {readonly Pool[]} pools @returns {string[]} */
function backendProblems(health, pools) {
  const dead = poolsDown(health);
  const others = health.filter((item) => isDown(item) && !dead.includes(item.pool));
  const unnamed = others.length - BACKENDS_NAMED_COUNT;
  return [
    ...dead.map((pool) => poolDownText(pool, pools, health)),
    ...others
      .slice(0, BACKENDS_NAMED_COUNT)
      .map(({ pool, backend, verdict, reason, avoidedHere }) =>
        avoidedHere ? `This node avoids ${pool}/${backend}` : `${pool}/${backend} is ${verdict}: ${reason}`,
      ),
    ...(unnamed > 0 ? [`… and ${count(unnamed, 'more backend')} down`] : []),
  ];
}
