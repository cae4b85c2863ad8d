/**
 * The nodes connect to each other's virtual addresses as visitors do, because only another machine can see that a
 * firewall or the network keeps clients away. No backend gets a request. The holder of an address judges the results.
 * @dependsOn locks, notifications, steering
 */
import type { Feature } from '../../node/feature.ts';
import { Visits } from './visits.ts';

export const visits: Feature = (node) => {
  let attached: Visits | undefined;
  node.publisher.subscribe({ onArrival: (arrival) => attached?.holder.noteArrival(arrival) });
  return {
    attach(member) {
      const created = (attached = new Visits(node, member));
      return {
        onRouting: (snapshot, removed) => created.targets.update(snapshot, removed),
        onNodeRound: () => created.onRound(),
        findings: () => created.findings(),
        close: () => created.close(),
      };
    },
  };
};
