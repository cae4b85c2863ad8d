/**
 * Locks: leases with fencing tokens. Users take them through the API, and steering uses them for virtual addresses.
 * @dependsOn configuration
 */
import type { Feature } from '../../node/feature.ts';
import { whileConfigured } from '../../node/while-configured.ts';
import { LeaseExpiryTimer } from './expiry-timer.ts';
import { lockRoutes } from './routes.ts';
import { TakeoverDelays } from './takeover-delays.ts';

declare module '../../node/member-hooks.ts' {
  interface MemberServices {
    readonly takeoverDelays: TakeoverDelays;
  }
}

export const locks: Feature = ({ api, log }) => {
  const delays = new TakeoverDelays();
  return {
    routes: (app) => lockRoutes(app, api, delays),
    attach(member) {
      const { host } = member;
      member.provide('takeoverDelays', delays);
      // Not an `onChange` hook, because the delay must be known before the hook of any feature sees the new holder.
      host.machine.onApplied(({ restored, changes: { notices } }) => {
        if (restored) delays.reset();
        else if (notices.leaseEvents && host.status().store !== undefined) delays.record(notices.leaseEvents);
      });
      return whileConfigured(member, {
        when: ({ leases }) => leases.size > 0,
        start: () => new LeaseExpiryTimer(host, () => member.tasks.caughtUp, log),
      });
    },
  };
};
