/** Faults of the external store that holds the log, and of the links between it and the nodes. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Cluster } from '../harness/cluster.ts';
import { type Fault, FAULTS } from './faults.ts';

/**
 * The node faults that apply with an external store. Network faults between nodes do not, because the nodes do not use
 * those links.
 */
const NODE_FAULTS = [
  'leader killed',
  'follower killed',
  'leader stopped gracefully',
  'leader paused',
  'follower paused',
  'leadership handed over',
  'clock steps',
  'slow disk',
  'disk full',
];

export function storeFaults(cluster: Cluster): Fault[] {
  const { servers: etcd, links } = cluster.etcd;
  const rule = (kind: 'hold' | 'refuse', direction: 'both' | 'to' | 'from' = 'both'): Fault['begin'] => {
    return (_context, node) => {
      links.set(node.id, { kind }, direction);
      return Promise.resolve(() => links.set(node.id, { kind: 'pass' }, direction));
    };
  };
  const slow: Fault['begin'] = ({ random }, node) => {
    links.set(node.id, { kind: 'delay', delayMs: random.integer(20, 300) });
    return Promise.resolve(() => links.set(node.id, { kind: 'pass' }));
  };
  const breakLinks: Fault['begin'] = async ({ random }, node) => {
    for (let round = 0; round < 10; round++) {
      links.reset(node.id);
      await sleep(random.integer(20, 200));
    }
    return () => undefined;
  };
  const killMember: Fault['begin'] = async ({ random }) => {
    const member = random.pick([...etcd.members.keys()]);
    await etcd.kill(member);
    return () => etcd.restart(member);
  };
  const pauseLeader: Fault['begin'] = async () => {
    const process = etcd.members[await etcd.leader()]?.process;
    process?.kill('SIGSTOP');
    return () => void process?.kill('SIGCONT');
  };
  const pauseAll: Fault['begin'] = () => {
    const processes = etcd.members.map(({ process }) => process);
    for (const process of processes) process.kill('SIGSTOP');
    return Promise.resolve(() => {
      for (const process of processes) process.kill('SIGCONT');
    });
  };
  const lasts = [1_500, 5_000] as const;
  return [
    ...FAULTS.filter(({ name }) => NODE_FAULTS.includes(name)),
    { name: 'cut off from the store', on: 'any', lastsMs: lasts, begin: rule('hold') },
    { name: 'refused by the store', on: 'any', lastsMs: lasts, begin: rule('refuse') },
    { name: 'responses from the store lost', on: 'any', lastsMs: lasts, begin: rule('hold', 'from') },
    { name: 'store slow', on: 'any', lastsMs: lasts, begin: slow },
    { name: 'links to the store break', on: 'any', lastsMs: [0, 500], begin: breakLinks },
    { name: 'member of the store killed', on: 'any', lastsMs: lasts, begin: killMember },
    { name: 'leader of the store paused', on: 'any', lastsMs: lasts, begin: pauseLeader },
    { name: 'store paused', on: 'any', lastsMs: [1_000, 4_000], begin: pauseAll },
  ];
}
