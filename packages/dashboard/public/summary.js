// @ts-check
/** Summarizes the state of the cluster for the status banner: what is wrong, what it means and what to do. */
import { count, duration, listed } from './format.js';

/** Limits the height of the banner. The Backends page has the full list. */
const BACKENDS_NAMED_COUNT = 5;
const NODES_NAMED_COUNT = 5;
/** Clusters up to this size fit on the screen, so their nodes keep a fixed order. */
const NODES_KEPT_COUNT = 8;

/** @typedef {{ tone: 'good' | 'warn' | 'bad', title: string, details: string[] }} Summary */

/** @param {string[]} names */
const are = (names) => (names.length === 1 ? 'is' : 'are');

/** @param {any} item an item of `GET /v1/health` */
export const isDown = ({ verdict, avoidedHere }) => (verdict !== 'up' && verdict !== 'unknown') || avoidedHere;

/** @param {any} member @returns {[import('./format.js').Tone, string]} */
export function nodeStatus(member) {
  if (!member.alive) return ['bad', 'down'];
  if (member.drain?.fence) return ['warn', member.drain.fence.healing ? 'healing' : 'fenced'];
  if (member.drain !== null) return ['warn', member.drain.phase === 'drained' ? 'drained' : 'draining'];
  if (member.witness) return ['good', 'witness'];
  return member.ready ? ['good', 'ready'] : ['warn', 'not ready'];
}

const TONES = ['bad', 'warn', 'good'];

/** In large clusters, sorts nodes that need attention first. @param {any[]} members @returns {any[]} */
export function unhealthyFirst(members) {
  if (members.length <= NODES_KEPT_COUNT) return members;
  const rank = (/** @type {any} */ member) => TONES.indexOf(nodeStatus(member)[0]);
  return members.toSorted((a, b) => rank(a) - rank(b) || a.id.localeCompare(b.id, 'en', { numeric: true }));
}

/** @param {string[]} names */
const named = (names) => (names.length <= NODES_NAMED_COUNT ? listed(names) : count(names.length, 'node'));

/** @param {any} status @param {any[]} members @param {any[]} health @returns {Summary} */
export function summary(status, members, health) {
  const gone = members.filter(({ alive }) => !alive).map(({ id }) => id);
  const down = health.filter(isDown);
  const problems = [...nodeProblems(members), ...backendProblems(down, health), ...status.warnings];
  if (!status.quorum) {
    return {
      tone: 'bad',
      title: `No quorum${gone.length === 0 ? '' : `: ${status.node.id} cannot reach ${named(gone)}`}`,
      details: [
        `Traffic continues with the state from ${duration(status.staleMs ?? 0)} ago. This node avoids backends that it cannot reach.`,
        'Changes are refused until a majority is available again. Start the missing nodes or repair the network, and the cluster recovers automatically.',
        ...backendProblems(down, health),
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

/** @param {any[]} members @returns {string[]} */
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

/** @param {any[]} down @param {any[]} health @returns {string[]} */
function backendProblems(down, health) {
  const alive = new Set(health.filter((item) => !isDown(item)).map(({ pool }) => pool));
  const dead = [...new Set(down.map(({ pool }) => pool))].filter((pool) => !alive.has(pool));
  const others = down.filter(({ pool }) => alive.has(pool));
  const unnamed = others.length - BACKENDS_NAMED_COUNT;
  return [
    ...dead.map((pool) => `All backends of pool ${pool} are down; its requests fail with 503.`),
    ...others
      .slice(0, BACKENDS_NAMED_COUNT)
      .map(({ pool, backend, verdict, reason, avoidedHere }) =>
        avoidedHere ? `This node avoids ${pool}/${backend}` : `${pool}/${backend} is ${verdict}: ${reason}`,
      ),
    ...(unnamed > 0 ? [`… and ${count(unnamed, 'more backend')} down`] : []),
  ];
}
