/** Tests the lines about peers and the holders of addresses. */
import { STOPPING_REASON } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { TestLog } from '../../state-machine/testing/log.ts';
import { ClusterChanges } from './cluster-changes.ts';

it('logs each holder of an address once, with the reason why the previous one lost it', () => {
  const log = new TestLog();
  for (const id of ['n1', 'n2']) log.join(id);
  log.run({ type: 'config.replace', document: { steering: { addresses: [{ name: 'web', address: '10.0.0.1/24' }] } } });
  const lines: string[] = [];
  const cluster = new ClusterChanges('n1', ({ text, reason }) => lines.push(`${text}: ${reason}`));
  log.machine.onApplied(({ changes }) => cluster.apply(log.state, changes));
  for (const id of ['n1', 'n2'])
    log.run({ type: 'steerer.report', id, session: id, can: ['web'], reasons: [], secretHash: 'aa' });
  for (const id of ['n1', 'n2']) log.run({ type: 'steerer.leave', id, session: id });
  expect(lines).toEqual([
    'address 10.0.0.1/24 (web) is assigned to n1: it had no holder',
    'address 10.0.0.1/24 (web) is assigned to n2: the process of n1 ended',
    'address 10.0.0.1/24 (web) has no holder: the process of n2 ended',
  ]);
});

it('logs the removal of a peer once, and not for a peer that has yet to announce itself', () => {
  const log = new TestLog();
  const events: string[] = [];
  const cluster = new ClusterChanges('n1', ({ event }) => events.push(event));
  log.machine.onApplied(({ changes }) => cluster.apply(log.state, { ...changes, members: ['n2'] }));
  log.join('n1');
  expect(events).toEqual([]);
  log.join('n2');
  log.run({ type: 'member.remove', id: 'n2' });
  log.join('n3');
  expect(events.filter((event) => event === 'peer-removed')).toHaveLength(1);
});

it('tells a peer that was stopped from one that does not respond', () => {
  const log = new TestLog();
  for (const id of ['n1', 'n2', 'n3']) log.join(id);
  log.run({ type: 'member.status', id: 'n2', ready: false, reasons: [STOPPING_REASON] });
  const lines: string[] = [];
  const cluster = new ClusterChanges('n1', ({ text, reason }) => lines.push(`${text}: ${reason}`));
  log.machine.onApplied(({ changes }) => cluster.apply(log.state, changes));
  log.run({ type: 'member.liveness', items: ['n2', 'n3'].map((id) => ({ id, alive: false })) });
  expect(lines).toEqual(['node n2 is down: it was stopped', 'node n3 is down: it does not respond to the leader']);
});
