/**
 * Commits or previews a change that arrives through the API. Besides admission, it checks what depends on the members:
 * their names, plug-ins and ports. These can change afterwards, so `force` overrides them.
 */
import type { DryRunResponse, ErrorDetail, WriteResponse } from '@flotilla/shared';
import type { FastifyReply, FastifyRequest } from 'fastify';
import type { ApiContext } from '../../api/context.ts';
import { commit, refuseTakenPorts, takenPorts, type Serialized, type WriteParameters } from '../../api/exchange.ts';
import { hasLargeBody } from '../../api/long-work.ts';
import type { ClusterHost, Draft } from '../../host/cluster-host.ts';
import { sealDraft } from '../../secrets/seal-draft.ts';
import { clusterLevel } from '../../state-machine/index.ts';
import { admit, preview } from './admission.ts';
import { commitJudged, type GateContext, judgeWrite } from './app-gate.ts';
import { checkBgpNodes } from './bgp-checks.ts';
import { guardOf, type GuardParameters } from './guard-query.ts';
import { commitInSteps } from './large-document.ts';
import { checkLoginDecisions } from './login-decisions.ts';
import { refuseOpeningDraft } from './opened-paths.ts';
import { checkPasswordFile } from './password-files.ts';
import { writtenMistakes } from './planned-mistakes.ts';
import { checkSingleRoute, writtenRouteWarnings } from './route-warnings.ts';
import type { ConfigCommand } from './state/plan-result.ts';
import { findUnsupportedFields } from './state/unsupported-fields.ts';
import { unseenUpload } from './unseen-upload.ts';

/**
 * How long a change that needs the next feature level waits for the leader to raise it, if all members support that
 * level.
 */
const LEVEL_WAIT_MS = 3_000;

export interface ConfigContext extends ApiContext, Pick<GateContext, 'loadAppGate'> {
  /** Checks a change before it is proposed or previewed. Throws to reject it, or returns warnings. */
  readonly checkChange: (request: FastifyRequest, draft: Draft) => Promise<ErrorDetail[]>;
}

declare module '../../node/feature-hooks.ts' {
  interface FeatureHooks extends Partial<Pick<ConfigContext, 'checkChange' | 'loadAppGate'>> {}
}

/** The response of an endpoint that changes the configuration. */
export type WriteResult = Serialized<WriteResponse> | DryRunResponse;

interface Purpose {
  /** Set for a rollback that is sent as a document. */
  readonly isRollback?: boolean;
}

export async function submit(
  context: ConfigContext,
  request: FastifyRequest,
  reply: FastifyReply,
  { isRollback = false, ...fields }: Draft & Purpose,
): Promise<WriteResult> {
  const given = fields as Draft;
  const host = context.host();
  const { dryRun, force = false } = request.query as WriteParameters;
  // An operator who rolls back has already judged the change, and a default guard could restore the broken one.
  const guard = guardOf(
    host.state,
    request.query as GuardParameters,
    !isRollback && !['config.rollback', 'backend.set'].includes(given.type),
  );
  if (!isRollback) checkLoginDecisions(host.state, given);
  const ofPasswords = checkPasswordFile(host.state, given, context.sealing.keyring);
  if (dryRun === true) {
    const result = await preview(host, context.sealing, given, { restores: isRollback });
    const bgpWarnings = checkBgpNodes(host, given, force);
    const found = await Promise.all([context.checkChange(request, given), takenPorts(context, request, given)]);
    checkSingleRoute(host.state, given, force);
    const unchecked = isRollback ? [] : await refuseOpeningDraft(host, sealDraft(context.sealing, given));
    const { affectedApps } = await judgeWrite(context, request, sealDraft(context.sealing, given));
    const warnings = [...result.warnings, ...unchecked, ...bgpWarnings, ...found.flat()];
    return { ...result, warnings, ...(affectedApps.length > 0 && { affectedApps }) };
  }
  const ahead = findUnsupportedFields(host.state, { v: 1, ...given } as ConfigCommand);
  // The last member may just have been upgraded, in which case the leader is about to raise the level.
  if (ahead?.isSoon === true && ahead.isAll) await whenLevel(host, ahead.level);
  const isLarge = given.type === 'config.replace' && hasLargeBody(request);
  const { draft, plan } = await admit(host, context.sealing, given, { needsPlan: isLarge, restores: isRollback });
  checkBgpNodes(host, draft, force);
  const unchecked = isRollback ? [] : await refuseOpeningDraft(host, draft, plan);
  await context.checkChange(request, draft);
  await refuseTakenPorts(context, request, draft);
  const judge = (key = {}) => judgeWrite(context, request, { ...draft, ...key });
  const first = await judge();
  const isPartial = isLarge && plan !== null;
  const last = isPartial && draft.type === 'config.replace' ? await commitInSteps(host, draft, plan) : draft;
  checkSingleRoute(host.state, draft, force);
  const { written, affectedApps } = await commitJudged({
    draft: last,
    first,
    judge,
    commit: (more) => commit(context, request, reply, { ...last, ...(guard && { guard }), ...more } as Draft),
  });
  // Weights and states are the most frequent writes, and cause no warnings.
  if (draft.type === 'backend.set') return written;
  const response = JSON.parse(written) as WriteResponse;
  const ofRoutes = response.changed ? writtenRouteWarnings(host.state, draft, response.revision) : [];
  const warnings = [
    ...ofRoutes,
    ...unchecked,
    ...writtenMistakes(draft),
    ...ofPasswords,
    ...unseenUpload(host.state, draft),
  ];
  if (warnings.length + affectedApps.length === 0) return written;
  return JSON.stringify({
    ...response,
    ...(warnings.length > 0 && { warnings }),
    ...(affectedApps.length > 0 && { affectedApps }),
  });
}

/** Resolves when the cluster has the level, or after `LEVEL_WAIT_MS`. */
async function whenLevel(host: ClusterHost, level: number): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const check = (): void => void (clusterLevel(host.state) >= level && resolve());
  const stop = host.machine.onApplied(check);
  const timer = setTimeout(resolve, LEVEL_WAIT_MS);
  check();
  await promise;
  clearTimeout(timer);
  stop();
}
