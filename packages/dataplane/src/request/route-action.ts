/** Phase 3, action: after the filters, the route either responds itself or selects a pool and a backend. */
import type { RouteSpec } from '@flotilla/shared';
import { fieldLines, withoutFields } from '../filter/headers.ts';
import { replyOf } from '../filter/response.ts';
import { compileField, compileTarget, type TargetTemplate, type Template } from '../filter/template.ts';
import { ERROR } from '../http1/errors.ts';
import { foldName } from '../http1/field-names.ts';
import { errorReply, type Reply } from '../http1/reply.ts';
import { forwardableTarget } from '../routing/path-normalization.ts';
import { chooseBackend } from './choose-backend.ts';
import type { Exchange } from './exchange.ts';
import { requestView } from './filters.ts';
import { redirectReply } from './redirect.ts';
import { routeEdits } from './route-edits.ts';

type Respond = Extract<RouteSpec['action'], { readonly type: 'respond' }>;

/** Returns a local reply that ends the request, or null to forward it. */
export function runAction(exchange: Exchange): Reply | null {
  const { route, engine } = exchange;
  if (route === null) return errorReply(ERROR.noRoute);
  const { action, rewrite } = route.spec;
  switch (action.type) {
    case 'redirect':
      return redirectReply(exchange, action);
    case 'respond':
      return fixedReply(exchange, route.spec, action);
    case 'pool':
      if ((rewrite.path !== undefined || exchange.view !== null) && !replaceTarget(exchange, rewrite))
        return errorReply(ERROR.ambiguousPath);
      exchange.pool = route.pool(engine.context.random);
      // The pool may have changed during the upload.
      if (route.spec.buffering?.request === true)
        exchange.pool = engine.context.table().pools.get(exchange.pool?.spec.name ?? '') ?? exchange.pool;
      return exchange.pool === null ? errorReply(ERROR.noRoute) : chooseBackend(exchange);
  }
}

const fixedReplies = new WeakMap<Respond, { readonly reply: Reply; readonly variable: [string, Template][] }>();

function fixedReply(exchange: Exchange, spec: RouteSpec, action: Respond): Reply {
  let prepared = fixedReplies.get(action);
  if (prepared === undefined) {
    const { drop, add } = routeEdits(spec).response;
    const own = Object.entries(action.headers);
    // The names are passed only so that a configured Content-Type replaces the default.
    const plain = replyOf({ status: action.status, body: action.body, headers: own.map(([name]) => [name, '']) });
    const defaults = withoutFields(plain.fields, [...drop, ...own.map(([name]) => foldName(name))]);
    const kept = own.filter(([name]) => !drop.includes(foldName(name)));
    prepared = {
      reply: { ...plain, fields: defaults + add },
      variable: kept.map(([name, value]) => [name, compileField(value)]),
    };
    fixedReplies.set(action, prepared);
  }
  const { reply, variable } = prepared;
  if (variable.length === 0) return reply;
  const request = requestView(exchange);
  return { ...reply, fields: reply.fields + fieldLines(variable.map(([name, value]) => [name, value(request)])) };
}

const rewrites = new WeakMap<object, TargetTemplate>();

/** Applies the target that a filter has set, or else `rewrite.path`. Returns false if the result must not be forwarded. */
function replaceTarget(exchange: Exchange, rewrite: RouteSpec['rewrite']): boolean {
  const request = requestView(exchange);
  if (request.newTarget !== null) {
    if (request.newTarget.split('?', 1)[0] !== exchange.path) request.newTarget = forwardableTarget(request.newTarget);
  } else {
    if (rewrite.path === undefined || request.target === '*') return true;
    let compiled = rewrites.get(rewrite);
    if (compiled === undefined) rewrites.set(rewrite, (compiled = compileTarget(rewrite.path)));
    request.newTarget = compiled(request);
  }
  return request.newTarget !== null;
}
