/** Phase 3, action: after the filters, the route either responds itself or selects a pool and a backend. */
import type { ActionSpec, RouteSpec } from '@flotilla/shared';
import { ACTIONS } from '../actions/index.ts';
import type { Action, ActionHandler } from '../actions/action.ts';
import { compileTarget, type TargetTemplate } from '../filter/template.ts';
import { ERROR } from '../message/errors.ts';
import { errorReply, type Reply } from '../message/reply.ts';
import { forwardableTarget } from '../routing/path-normalization.ts';
import type { Pool } from '../routing/table.ts';
import { choosePool } from './choose-backend.ts';
import type { Exchange } from './exchange.ts';
import { checkFile } from './file-access.ts';
import { requestView } from './filters.ts';
import { rewriteTarget, routeEdits } from './headers/route-edits.ts';
import { STATE } from './states.ts';

const handlers = new WeakMap<RouteSpec, ActionHandler>();

/** Returns the response of the route's action, or null to forward the request. */
export function runAction(exchange: Exchange): ReturnType<ActionHandler> {
  if (exchange.route === null) return null;
  const { spec } = exchange.route;
  const action = ACTIONS[spec.action.type] as Action<ActionSpec['type']> | null;
  return action === null ? null : runHandler(exchange, spec, action);
}

/** A function of its own, because its closures would cost an allocation for every forwarded request. */
function runHandler(exchange: Exchange, spec: RouteSpec, action: Action<ActionSpec['type']>) {
  const { head, client, engine } = exchange;
  const handler = handlers.getOrInsertComputed(spec, () =>
    action(spec.action, routeEdits(spec).response, engine.context),
  );
  return handler({
    head,
    client,
    view: () => requestView(exchange),
    header: (name) => (exchange.view === null ? head.field(name) : exchange.view.headers.get(name)),
    rewrittenPath: () => rewrittenPath(exchange, spec),
    // After a wait, the request may have failed or ended. The response is then discarded.
    checkFile: (file) =>
      exchange.state === STATE.acting ? checkFile(exchange, file, runAction) : errorReply(ERROR.fileForbidden),
  });
}

function rewrittenPath(exchange: Exchange, spec: RouteSpec): string | null {
  const { head, view } = exchange;
  if (spec.rewrite.path !== undefined || (view !== null && view.newTarget !== null)) {
    const target = replacedTarget(exchange, spec.rewrite);
    if (target !== undefined) return target?.split('?', 1)[0] ?? null;
  }
  const path = rewriteTarget(spec, head.path);
  return path === '/' && !head.path.endsWith('/') ? '' : path;
}

/** Selects the target and the pool of a request. Returns an error if it cannot be forwarded. */
export function chooseUpstream(exchange: Exchange): Pool | Reply {
  const { route } = exchange;
  if (route === null) return errorReply(ERROR.noRoute);
  const { rewrite } = route.spec;
  if ((rewrite.path !== undefined || exchange.view !== null) && !replaceTarget(exchange, rewrite))
    return errorReply(ERROR.ambiguousPath);
  return exchange.drawnPool ?? choosePool(exchange, route) ?? errorReply(ERROR.noRoute);
}

const rewrites = new WeakMap<object, TargetTemplate>();

/** Applies the result of {@link replacedTarget}. Returns false if it must not be forwarded. */
function replaceTarget(exchange: Exchange, rewrite: RouteSpec['rewrite']): boolean {
  const target = replacedTarget(exchange, rewrite);
  if (target !== undefined) requestView(exchange).newTarget = target;
  return target !== null;
}

/** Returns the target that a filter has set, or else that of `rewrite.path`, if any. Null means that it is ambiguous. */
function replacedTarget(exchange: Exchange, rewrite: RouteSpec['rewrite']): string | null | undefined {
  const request = requestView(exchange);
  const { newTarget } = request;
  if (newTarget !== null)
    return newTarget.split('?', 1)[0] === exchange.path ? newTarget : forwardableTarget(newTarget);
  if (rewrite.path === undefined || request.target === '*') return undefined;
  let compiled = rewrites.get(rewrite);
  if (compiled === undefined) rewrites.set(rewrite, (compiled = compileTarget(rewrite.path)));
  return compiled(request);
}
