/** Lets the algorithms that balance by load count the open requests of all nodes. Nothing of it is in the log. */
import { parseHostPort } from '@flotilla/shared';
import { gauge } from '../../metrics/node-families.ts';
import type { Feature } from '../../node/feature.ts';
import type { Member } from '../../node/member.ts';
import { limitHolders } from '../../state/limit-holders.ts';
import { sharedKeys } from './backend-keys.ts';
import { LoadSharing } from './sharing.ts';

export const load: Feature = (node) => {
  if (node.settings.witness === true) return {};
  /** The keys of the backends of each pool that shares its load. */
  const pools = new Map<string, readonly number[]>();
  let sharing: LoadSharing | null = null;
  let isClosed = false;

  function reconcile({ host: { state } }: Member): void {
    const isWanted = !isClosed && pools.size > 0;
    const members = isWanted ? limitHolders(state).members : [];
    if (members.length < 2) {
      sharing?.close();
      sharing = null;
    } else if (sharing === null) {
      sharing = new LoadSharing(node);
      sharing.exchange.configure(pools);
    }
    sharing?.channel.connect(members);
  }

  return {
    metrics() {
      if (sharing === null) return [];
      const help = 'The open requests and connections of other nodes that this node counts when it selects backends.';
      return [gauge('peer_requests', help, sharing.remoteCount)];
    },
    attach: (member) => ({
      onRouting(snapshot, removed) {
        const apiHost = parseHostPort(member.options.api)?.host ?? '';
        const changed = new Map<string, readonly number[]>();
        for (const name of removed?.pools ?? pools.keys()) changed.set(name, []);
        for (const pool of snapshot.pools) changed.set(pool.name, sharedKeys(pool, apiHost));
        for (const [name, keys] of changed) {
          if (keys.length === 0) pools.delete(name);
          else pools.set(name, keys);
        }
        sharing?.exchange.configure(changed);
        reconcile(member);
      },
      onNodeRound: () => reconcile(member),
      close() {
        isClosed = true;
        reconcile(member);
      },
    }),
  };
};
