/** Declares the routes that the original serves without a rule that it has on another host or port of their backend. */
import { type AccessDocument, accessView, openedPaths, urlOf } from '@flotilla/shared/runtime';
import type { Draft } from '../translation/draft.ts';

/** A cluster would refuse the file without these declarations. */
export function declarePublicRoutes(draft: Draft): void {
  const listeners = draft.listeners.map((listener) => ({ ...listener, routes: listener.routes ?? [] }));
  const view = accessView({ listeners, pools: draft.pools } as AccessDocument);
  for (const { open, closed, rule } of [...openedPaths(accessView({ listeners: [], pools: [] }), view)]) {
    const { route } = open.entrance;
    Object.assign(route, { public: true });
    draft.comment(route, `As in the original, ${urlOf(open)} lacks the ${rule.label} that protects ${urlOf(closed)}.`);
  }
}
