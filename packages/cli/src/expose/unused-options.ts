/** Finds the options that have no effect. They cause only a warning, because scripts may pass them to every call. */
import type { Pool } from '@flotilla/shared/apps';
import type { SitePlan } from './plan-site.ts';

/** `typed` has the long flags on the command line. Environment variables are left out, because they apply to all sites. */
export function unusedOptions(typed: readonly string[], { app, destination, isOrdered }: SitePlan): string[] {
  const { host, protocol } = destination;
  const noOrder = isOrdered ? null : `no certificate is ordered for ${host} alone`;
  const noHttps = protocol === 'https' ? null : `${host} uses plain HTTP`;
  const reasons: Record<string, string | null> = {
    '--acme-email': noOrder,
    '--acme-directory': noOrder,
    '--acme-ca': noOrder,
    '--timeout': noHttps,
    '--https-port': noHttps,
    '--skip-verify': whyNothingIsVerified(app),
  };
  return typed.flatMap((flag) => (reasons[flag] ? `${flag} has no effect, because ${reasons[flag]}` : []));
}

export const whyNothingIsVerified = ({ upstream }: Pick<Pool, 'upstream'>): string | null =>
  upstream?.tls ? null : 'the backends are not https:// URLs';
