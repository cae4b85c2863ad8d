/** A conformance scenario for every implementation of the replicated log, independent of the test runner. */
import assert from 'node:assert/strict';
import type { ReplicatedLog } from '@flotilla/raft';
import type { RecordingMachine } from '@flotilla/raft/testing';
import { waitFor } from '@flotilla/shared/testing';

export interface LogMember {
  readonly log: ReplicatedLog;
  readonly machine: RecordingMachine;
}

/** A running cluster of the nodes n1, n2 and n3. */
export interface LogCluster {
  member(name: string): LogMember;
  /** Stops a node without transferring leadership. */
  kill(name: string): Promise<void>;
  restart(name: string): Promise<void>;
  close(): Promise<void>;
}

interface Step {
  readonly name: string;
  readonly run: (cluster: LogCluster) => Promise<void>;
}

const NAMES = ['n1', 'n2', 'n3'];
/** More entries than fit into a batch or are retained before a snapshot. */
const LONG_COUNT = 1_500;
/** Three nodes and their store can share one thread of a busy machine, for which the default timeout is too short. */
const TIMEOUT = { timeoutMs: 45_000 };

const write = ({ log }: LogMember, text: string): Promise<{ readonly result: unknown }> =>
  log.propose(Buffer.from(text), TIMEOUT);

function converged(cluster: LogCluster, names = NAMES): Promise<unknown> {
  return waitFor('equal states', () => {
    const states = names.map((name) => cluster.member(name).machine).map((m) => `${m.index} ${m.digest()}`);
    return new Set(states).size === 1;
  });
}

function leaderOf(cluster: LogCluster, names = NAMES): Promise<string> {
  return waitFor('all nodes to agree on a leader', () => {
    const leaders = new Set(names.map((name) => cluster.member(name).log.status().leader));
    const leader = names.find((name) => cluster.member(name).log.status().role === 'leader');
    return leaders.size === 1 && leader !== undefined && leaders.has(cluster.member(leader).log.replica) && leader;
  }) as Promise<string>;
}

const STEPS: readonly Step[] = [
  {
    name: 'applies the commands of all nodes once, in the same order, and returns their results',
    run: async (cluster) => {
      const members = NAMES.map((name) => cluster.member(name));
      const results = await Promise.all(
        members.flatMap((member, at) => Array.from({ length: 100 }, (_, i) => write(member, `${at}:${i}`))),
      );
      assert.equal(new Set(results.map(({ result }) => result)).size, 300);
      await converged(cluster);
      assert.equal(new Set(members[0]?.machine.commands).size, 300);
    },
  },
  {
    name: 'reads all acknowledged writes through any node',
    run: async (cluster) => {
      for (let i = 0; i < 12; i++) {
        await write(cluster.member(NAMES[i % 3] as string), `read ${i}`);
        const reader = cluster.member(NAMES[(i + 1) % 3] as string);
        await reader.log.readIndex(TIMEOUT);
        assert.equal(reader.machine.commands.at(-1), `read ${i}`);
      }
    },
  },
  {
    name: 'replicates commands that are larger than a message or a store value',
    run: async (cluster) => {
      const text = 'large '.repeat(500_000);
      await Promise.all([write(cluster.member('n2'), text), write(cluster.member('n3'), 'small')]);
      await converged(cluster);
      assert.ok(cluster.member('n1').machine.commands.includes(text));
    },
  },
  {
    name: 'survives the death of the leader without losing or repeating a command',
    run: async (cluster) => {
      const leader = await leaderOf(cluster);
      const others = NAMES.filter((name) => name !== leader);
      const writes = others.flatMap((name) =>
        Array.from({ length: 50 }, (_, i) => write(cluster.member(name), `dying ${name} ${i}`)),
      );
      await cluster.kill(leader);
      await Promise.all(writes);
      await leaderOf(cluster, others);
      await write(cluster.member(others[0] as string), 'after it');
      await cluster.restart(leader);
      await converged(cluster);
      const found = cluster.member(leader).machine.commands.filter((text) => text.startsWith('dying'));
      assert.equal(found.length, 100);
      assert.equal(new Set(found).size, 100);
    },
  },
  {
    name: 'catches up a node whose missing entries have been compacted',
    run: async (cluster) => {
      await cluster.kill('n3');
      const [n1, n2] = [cluster.member('n1'), cluster.member('n2')];
      for (let i = 0; i < LONG_COUNT; i += 100)
        await Promise.all(Array.from({ length: 100 }, (_, at) => write(at % 2 === 0 ? n1 : n2, `long ${i + at}`)));
      await cluster.restart('n3');
      await converged(cluster);
      assert.ok(cluster.member('n3').machine.commands.includes('long 0'));
    },
  },
  {
    name: 'transfers leadership on request',
    run: async (cluster) => {
      const leader = await leaderOf(cluster);
      const successor = NAMES.find((name) => name !== leader) as string;
      const { replica } = cluster.member(successor).log;
      assert.equal(await cluster.member(leader).log.transferLeadership(replica, TIMEOUT), replica);
      assert.equal(await leaderOf(cluster), successor);
      await assert.rejects(cluster.member(leader).log.transferLeadership(), { code: 'NOT_LEADER' });
    },
  },
  {
    name: 'retains all commands after all nodes restart at once',
    run: async (cluster) => {
      await write(cluster.member('n1'), 'before the end');
      await Promise.all(NAMES.map((name) => cluster.kill(name)));
      await Promise.all(NAMES.map((name) => cluster.restart(name)));
      await write(cluster.member('n2'), 'after the end');
      await converged(cluster);
      assert.deepEqual(cluster.member('n3').machine.commands.slice(-2), ['before the end', 'after the end']);
    },
  },
  {
    name: 'removes a member from the cluster',
    run: async (cluster) => {
      const { replica } = cluster.member('n3').log;
      await cluster
        .member('n1')
        .log.changeMembership({ steps: [{ op: 'remove', id: replica }], context: new Uint8Array(0) }, TIMEOUT);
      await waitFor('n2 to know', () => !cluster.member('n2').log.status().conf.voters.includes(replica));
      assert.equal(cluster.member('n1').log.status().conf.voters.length, 2);
      await write(cluster.member('n1'), 'without it');
    },
  },
];

/** Runs all steps on a new cluster. Later steps work on the entries and snapshots that earlier ones have left. */
export async function runLogScenario(cluster: LogCluster): Promise<void> {
  for (const { name, run } of STEPS)
    await run(cluster).catch((cause: unknown) => {
      throw new Error(`the step "${name}" failed: ${String(cause)}`, { cause });
    });
}
