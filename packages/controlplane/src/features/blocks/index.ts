/**
 * Blocks: addresses and networks that all listeners refuse for a time. They are not part of the configuration.
 * @dependsOn configuration
 */
import { type Block, FlotillaError, parseNetwork } from '@flotilla/shared';
import type { Feature } from '../../node/feature.ts';
import type { Member } from '../../node/member.ts';
import { BlockedProxies } from './blocked-proxies.ts';
import { Enforcer } from './enforcer.ts';
import { blockView } from './list.ts';
import { blockRoutes } from './routes.ts';

export { containerGateways, withGateway } from './gateways.ts';

declare module '../../node/member-hooks.ts' {
  interface MemberServices {
    readonly blocks: Enforcer;
  }
}

export const blocks: Feature = ({ api, gate }) => ({
  routes: (app) =>
    blockRoutes(app, {
      ...api,
      enforcer() {
        if (gate.member === null) throw new FlotillaError('NO_LEADER', 'this node is still starting');
        return gate.member.service('blocks');
      },
    }),
  attach(member) {
    const enforcer = new Enforcer(member);
    const proxies = new BlockedProxies();
    member.provide('blocks', enforcer);
    return {
      prepareRouting() {
        enforcer.start();
        return true;
      },
      onChange(changes) {
        enforcer.follow(changes);
        proxies.follow(member.host.state, changes);
        if (changes.notices.blocks !== undefined) member.learnerFlush.request();
      },
      onRestore() {
        enforcer.reload();
        proxies.reset();
      },
      findings: () => proxies.findings(member.host.state),
      onNodeRound: () => enforcer.poll(),
      close: () => enforcer.close(),
    };
  },
});

/** Returns a block that refuses this client, or null. */
export function blockOf(member: Member, ip: string): Block | null {
  const network = parseNetwork(ip);
  const address = (network && member.service('blocks').covering(network)) ?? '';
  const row = member.host.state.blocks.get(address);
  return row === undefined ? null : blockView(address, row);
}
