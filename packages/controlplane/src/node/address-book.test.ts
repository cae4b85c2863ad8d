/** Tests which source provides the address of each replica. */
import { EMPTY_CONF } from '@flotilla/raft';
import { describe, expect, it } from 'vitest';
import { ClusterStateMachine } from '../state-machine/index.ts';
import { peerAddresses } from './address-book.ts';

describe('address book', () => {
  it('takes addresses from the settings and the join response, and omits replicas without an address', () => {
    const conf = { ...EMPTY_CONF, voters: ['n1#aa', 'n2#bb'], learners: ['n9#cc', 'n8#dd'] };
    const found = peerAddresses({
      self: 'n1#aa',
      conf,
      state: new ClusterStateMachine().state,
      learnedAddresses: new Map([['n9#cc', { host: '10.0.0.9', port: 9 }]]),
      peers: [
        { id: 'n1', host: '10.0.0.1', port: 1 },
        { id: 'n2', host: '10.0.0.2', port: 2 },
      ],
    });
    expect(found).toEqual([
      { replica: 'n1#aa', host: '10.0.0.1', port: 1 },
      { replica: 'n2#bb', host: '10.0.0.2', port: 2 },
      { replica: 'n9#cc', host: '10.0.0.9', port: 9 },
    ]);
  });

  it('includes all replicas from the join response until the node itself is a member', () => {
    const sources = {
      state: new ClusterStateMachine().state,
      learnedAddresses: new Map([
        ['n1#aa', { host: '10.0.0.1', port: 1 }],
        ['n2#new', { host: '10.0.0.2', port: 2 }],
      ]),
      peers: [],
    };
    const first = { ...EMPTY_CONF, voters: ['n1#aa', 'n2#old'] };
    const replicas = (conf: typeof first): string[] =>
      peerAddresses({ ...sources, self: 'n3#cc', conf }).map(({ replica }) => replica);
    expect(replicas(first)).toEqual(['n1#aa', 'n2#new']);
    expect(replicas({ ...EMPTY_CONF, voters: ['n1#aa', 'n4#dd'], learners: ['n3#cc'] })).toEqual(['n1#aa']);
  });
});
