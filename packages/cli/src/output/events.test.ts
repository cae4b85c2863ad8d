/** Tests the human-readable form of watch events. */
import { expect, it } from 'vitest';
import { eventText } from './events.ts';

it.each([
  [
    'config',
    { revision: 7, author: 'admin@alice', summary: 'listener web added' },
    'revision 7 by admin@alice: listener web added',
  ],
  [
    'verdict',
    { pool: 'api', backend: 'b1', from: 'up', verdict: 'down', reason: '2 of 3 observers see it down' },
    'api/b1: up → down (2 of 3 observers see it down)',
  ],
  ['discovery', { pool: 'api', added: ['b1', 'b2'], removed: [] }, 'api: b1 b2 added by DNS'],
  ['discovery', { pool: 'api', added: ['b1'], removed: ['b2'] }, 'api: b1 added, b2 removed by DNS'],
  ['member', { id: 'n1', alive: false, ready: true, reasons: [] }, 'n1 is down'],
  ['member', { id: 'n1', alive: true, ready: false, reasons: ['draining'] }, 'n1 is not ready: draining'],
  ['member', { id: 'n1', removed: true }, 'n1 was removed from the cluster'],
  ['leader', { id: 'n2', term: 4 }, 'n2 is the leader (term 4)'],
  ['leader', { id: null, term: 4 }, 'no leader (term 4)'],
  ['drain', { id: 'n3', phase: 'draining', connections: 2 }, 'n3 draining: 2 connections left'],
  ['drain', { id: 'n3', phase: null }, 'n3 is no longer drained'],
  ['session', { pool: 'api', key: 'alice', backend: null }, 'api: alice is no longer pinned'],
  ['steering', { name: 'web', address: '10.0.0.9/24', holder: 'n2' }, 'n2 holds 10.0.0.9/24 (web)'],
  ['steering', { name: 'web', address: '10.0.0.9/24', holder: null }, 'no node holds 10.0.0.9/24 (web)'],
  ['bgp', { node: 'n1', neighbor: '10.0.0.1', established: true }, 'n1: session with 10.0.0.1 established'],
  ['dns', { names: ['www.test'], added: [], removed: ['n2'] }, 'www.test: n2 removed'],
  ['something new', { a: 1 }, '{"a":1}'],
])('formats a %s event as one line', (type, data, text) => {
  expect(eventText(type, JSON.stringify(data))).toBe(text);
});
