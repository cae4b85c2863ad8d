/**
 * The leader task that initializes a new cluster: it creates the affinity key and applies the initial configuration.
 */
import { randomBytes } from 'node:crypto';
import { errorText } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import type { ClusterHost } from '../../host/cluster-host.ts';
import type { Sealing } from '../../secrets/seal-draft.ts';
import { admit } from './admission.ts';
import { canonicalConfig } from './canonical.ts';
import { withDefaults } from './current-defaults.ts';
import { checkLoginDecisions } from './login-decisions.ts';

const AFFINITY_KEY_BYTES = 32;

export function bootstrapTask(host: ClusterHost, seedConfig: unknown, sealing: Sealing, log: Logger) {
  let isSeedRefused = false;
  return async (): Promise<void> => {
    if (host.state.meta.affinityKey === '')
      await host.proposeOwn({ type: 'cluster.init', affinityKey: randomBytes(AFFINITY_KEY_BYTES).toString('hex') });
    if (host.revision > 0 || seedConfig === null || seedConfig === undefined || isSeedRefused) return;
    try {
      const document = withDefaults(host.state, canonicalConfig(seedConfig));
      const draft = { type: 'config.replace', document, ifMatch: 0 } as const;
      checkLoginDecisions(host.state, draft);
      // Plug-ins, ports and BGP nodes are not checked, because the other members may not have started yet.
      await host.proposeOwn((await admit(host, sealing, draft, { needsPlan: true })).draft);
      log.info({ revision: host.revision }, 'initial configuration applied');
      if (/\$\{[A-Za-z_]/.test(JSON.stringify(draft.document)))
        log.warn('the initial configuration contains variables, which only flotilla apply --expand-env substitutes');
    } catch (error) {
      const code = (error as { code?: string }).code;
      // An invalid document is a permanent failure. All other errors are retried.
      if (code !== 'INVALID_CONFIG' && code !== 'TOO_LARGE') throw error;
      isSeedRefused = true;
      log.error(
        { reason: errorText(error), details: (error as { details?: unknown }).details },
        'the initial configuration is invalid',
      );
    }
  };
}
