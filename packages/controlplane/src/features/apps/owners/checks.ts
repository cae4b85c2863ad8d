/** Refuses the writes that would take a secret or certificate from an app that needs it. */
import { FlotillaError, LEVEL_OF } from '@flotilla/shared';
import { ERRORS_MAX_COUNT } from '@flotilla/shared/schema';
import type { ClusterHost, Draft } from '../../../host/cluster-host.ts';
import { clusterLevel, type ReadonlyState } from '../../../state-machine/index.ts';
import { heldHint } from '../../../state/held-version.ts';
import type { OwnerChange } from '../../configuration/state/index.ts';
import { storesItemOwners } from '../state/item-owners.ts';
import { userFinder } from './users.ts';

interface Item {
  readonly kind: string;
  readonly name: string;
}

export async function checkItemWrite(host: ClusterHost, draft: Draft): Promise<void> {
  if (draft.type === 'resource.put' && draft.ownership) return checkOwnership(host.state, draft, draft.ownership);
  if (draft.type !== 'resource.delete') return;
  // The last user may just have been changed through another node.
  await host.read('linearizable');
  const { apps, others } = userFinder(host.state)(`${draft.kind}/${draft.name}`);
  // The state machine reports the users outside of apps with their fields.
  if (apps.length === 0) return;
  const users = [...apps.map((app) => `app ${app}`), ...others].slice(0, ERRORS_MAX_COUNT);
  throw new FlotillaError('CONFLICT', `${draft.kind} ${draft.name} is in use`, {
    details: users.map((path) => ({ path, message: 'uses it' })),
    hint: 'Nothing was changed. Take it out of those first, or out of the cluster file that offers it.',
  });
}

export function checkOwnership(state: ReadonlyState, { kind, name }: Item, { app, disallow = [] }: OwnerChange): void {
  if (!storesItemOwners(state))
    throw new FlotillaError(
      'CONFLICT',
      `owners and permissions need feature level ${LEVEL_OF.itemOwners}, but the cluster has ${clusterLevel(state)}`,
      { hint: heldHint(state) ?? 'Upgrade all members (flotilla members). Until then, omit the app.' },
    );
  const key = `${kind}/${name}`;
  const lister = state.appClaims.get(key);
  if (app !== undefined && lister !== undefined && app !== lister)
    throw new FlotillaError('CONFLICT', `${kind} ${name} is part of app ${lister}`, {
      hint: 'Nothing was changed. To move it, apply the files of both apps at once.',
    });
  const user = disallow.length > 0 && userFinder(state)(key).namingApps.find((each) => disallow.includes(each));
  if (user)
    throw new FlotillaError('CONFLICT', `app ${user} uses the ${kind} ${name}`, {
      hint: 'Nothing was changed. Take it out of the file of the app first.',
    });
}
