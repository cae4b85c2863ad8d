/**
 * What every replicated log must do for its nodes, wherever it is kept, as named cases: run them with any test runner.
 */
import assert from 'node:assert/strict';
import type { ReplicatedLog } from '@flotilla/raft';
import type { RecordingMachine } from '@flotilla/raft/testing';
import { waitFor } from '@flotilla/shared/testing';

export interface LogMember {
  readonly log: ReplicatedLog;
  readonly machine: RecordingMachine;
}

/** Three nodes, n1 to n3, that run. */
export interface LogCluster {
  member(name: string): LogMember;
  /** Stops without handing anything over. */
  kill(name: string): Promise<void>;
  restart(name: string): Promise<void>;
  close(): Promise<void>;
}

export interface LogCase {
  readonly name: string;
  readonly run: (cluster: LogCluster) => Promise<void>;
}

const NAMES = ['n1', 'n2', 'n3'];
/** More than a batch of any log has, and than are kept behind a snapshot. */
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
  return waitFor('one leader that all know', () => {
    const leaders = new Set(names.map((name) => cluster.member(name).log.status().leader));
    const leader = names.find((name) => cluster.member(name).log.status().role === 'leader');
    return leaders.size === 1 && leader !== undefined && leaders.has(cluster.member(leader).log.replica) && leader;
  }) as Promise<string>;
}

export const logCases: readonly LogCase[] = [
  {
    name: 'applies the commands of all nodes in one order, each once, and answers with its result',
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
    name: 'reads whatever was acknowledged before, through any node',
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
    name: 'takes commands that are larger than a message or a value of the store',
    run: async (cluster) => {
      const text = 'large '.repeat(500_000);
      await Promise.all([write(cluster.member('n2'), text), write(cluster.member('n3'), 'small')]);
      await converged(cluster);
      assert.ok(cluster.member('n1').machine.commands.includes(text));
    },
  },
  {
    name: 'goes on when the leader dies, without losing or repeating a command',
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
    name: 'brings back a node that was away for longer than the log reaches',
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
    name: 'hands leadership over when it is asked to',
    run: async (cluster) => {
      const leader = await leaderOf(cluster);
      const heir = NAMES.find((name) => name !== leader) as string;
      const { replica } = cluster.member(heir).log;
      assert.equal(await cluster.member(leader).log.transferLeadership(replica, TIMEOUT), replica);
      assert.equal(await leaderOf(cluster), heir);
      await assert.rejects(cluster.member(leader).log.transferLeadership(), { code: 'NOT_LEADER' });
    },
  },
  {
    name: 'holds everything after all nodes were gone at once',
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
    name: 'lets a member go',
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
