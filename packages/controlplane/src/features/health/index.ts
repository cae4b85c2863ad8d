/**
 * Health checking: up to five nodes probe each backend and report their observations, from which the state machine
 * derives verdicts.
 * @dependsOn configuration
 */
import { EventEmitter } from 'node:events';
import { isDeepStrictEqual } from 'node:util';
import { logFailure, type Logger } from '@flotilla/shared/runtime';
import type { Feature, NodeServices } from '../../node/feature.ts';
import { findingOf } from '../../node/finding.ts';
import type { Member } from '../../node/member.ts';
import { backendKey, type ReadonlyState } from '../../state-machine/index.ts';
import { skippingForeign } from './bridge-addresses.ts';
import { CheckPlan } from './check-plan.ts';
import { failureFamily } from './failure-family.ts';
import { OVERLAY_REST_MAX_MS, OVERLAY_REST_RATIO } from './limits.ts';
import { isInDeadPool, wasDown, wasUp } from './local-verdicts.ts';
import { MachineWatch } from './machine-watch.ts';
import { observeFields, Observer } from './observer.ts';
import { shareEjection } from './outliers.ts';
import { Overlay } from './overlay.ts';
import { probe } from './probe.ts';
import { probeRoute } from './probe-route.ts';
import type { Opinion } from './opinion.ts';
import { Prober, type ProberOptions } from './prober.ts';
import { RejectingBackends } from './rejecting-backends.ts';
import { healthRoutes } from './routes.ts';
import { isReturningMaster, isStarting } from './state/admission.ts';
import { observes } from './state/observer-sets.ts';
import { storedReach } from './state/reads.ts';
import { probeTargets } from './target.ts';

export { probeConnection } from './connection-check.ts';
export { Overlay } from './overlay.ts';
export { type VisitedPage, visitPage } from './visit-page.ts';

/** Emits each failed probe of this node, and each backend that it ejects because requests fail. */
type FailedChecks = EventEmitter<{ failure: [pool: string, id: string, code?: string] }>;

declare module '../../node/member-hooks.ts' {
  interface MemberServices {
    readonly healthOverlay: Overlay;
    readonly failedChecks: FailedChecks;
    readonly checkPlan: Pick<CheckPlan, 'require'>;
  }
}

export const health: Feature = (node) => healthWith(node, probe);

/** Creates the feature with another implementation of the probes, such as a simulated one. */
export function healthWith(node: NodeServices, runProbe: typeof probe): ReturnType<Feature> {
  const { settings, publisher, log } = node;
  let onOpinion: ((opinion: Opinion) => void) | undefined;
  let attached: Member | undefined;
  let secrets: Readonly<Record<string, string>> = {};
  const secret = (name: string): string | undefined => (Object.hasOwn(secrets, name) ? secrets[name] : undefined);
  const access = { socketDirs: settings.socketDirs, log };
  const probeHere = skippingForeign(
    (target, done) => runProbe(target, done, access),
    () => publisher.foreign,
  );
  let failedChecks: FailedChecks | undefined;
  const prober = new Prober({
    probe: probeHere,
    onOpinion: (opinion) => onOpinion?.(opinion),
    onRecovery: (opinion) => onOpinion?.(opinion),
    ...previousHealth(() => attached?.host),
    // A later feature provides the conditions, and simulations run without it.
    sinceResponseMs: (pool, id) => attached?.optionalService('conditions')?.of(pool, id)?.sinceResponseMs,
    onFailure: (pool, id, code) => failedChecks?.emit('failure', pool, id, code),
    ...probeReports(node),
  });
  return {
    routes(app) {
      healthRoutes(app, node);
      probeRoute(app, node, { probe: probeHere, secret });
    },
    metrics: (member) => [failureFamily(member?.host.state)],
    clusterFindings: (state) => findingOf(machineWarnings(state), { code: 'backend-down', subject: 'machines' }),
    attach(member) {
      const { host } = member;
      const machines = new MachineWatch(host, log);
      const plan = new CheckPlan({ host, prober, probe: probeHere, report: (opinion) => onOpinion?.(opinion) });
      const overlay = new Overlay(prober, publisher, machines.reaches.bind(machines), plan.setAlone.bind(plan));
      member.provide('checkPlan', plan);
      member.provide('healthOverlay', overlay);
      failedChecks = new EventEmitter();
      member.provide('failedChecks', failedChecks);
      // A witness must not even send heartbeats, which would give it a vote.
      if (settings.witness === true) return {};
      attached = member;
      const isOwn = (pool: string, id: string): boolean => observes(host.state, host.nodeId, backendKey(pool, id));
      const updates = overlayUpdates(overlay, member);
      ejectOutliers(node, member, plan, () => updates.request());
      const observer = newObserver(member, prober, plan, log);
      const rejecting = new RejectingBackends();
      onOpinion = (opinion) => {
        rejecting.note(opinion);
        if (isOwn(opinion.pool, opinion.backend)) observer.note(opinion);
        if (!opinion.ok) plan.doubt(opinion.pool, opinion.backend);
        updates.request();
      };
      const repeatAll = (): void => {
        observer.repeatAll();
        machines.recheck();
      };
      return {
        start: () => observer.start(),
        findings: () => rejecting.findings(host.state, prober),
        onRouting({ pools, secrets: changed }, removed) {
          secrets = changed ?? secrets;
          const replaced = removed && [...removed.pools, ...pools.map(({ name }) => name)];
          plan.setTargets(probeTargets(pools, member.certificates, secret, host.state), replaced);
          machines.setScope(plan.needsAllResults);
          machines.setPools(pools, removed?.pools);
          if (replaced === undefined || !overlay.staysIdle(host.state, replaced, performance.now())) updates.request();
        },
        onChange(changes) {
          if (changes.notices.returned !== undefined) plan.renew(changes.notices.returned);
          // The state has no observations from a node that was partitioned, or for a backend that was re-added.
          if (changes.notices.forgotten?.includes(host.nodeId)) repeatAll();
          else if (changes.config) observer.repeat(changes.backends.filter(({ pool, id }) => isOwn(pool, id)));
          if (changes.verdicts.length > 0 || (changes.backends.length > 0 && !overlay.isIdle)) updates.request();
        },
        onRestore: repeatAll,
        onNotWorking() {
          if (!overlay.isActive) updates.request();
        },
        onNodeRound() {
          if (member.opened) plan.review();
          if (isReportDue(member, plan)) observer.hurry();
          machines.setScope(plan.needsAllResults);
          if (!overlay.isIdle || machines.isDisputed || member.work.condition !== 'working') updates.request();
          machines.reconcile();
        },
        close() {
          observer.close();
          plan.close();
          updates.close();
          failedChecks?.removeAllListeners();
          machines.close();
        },
      };
    },
    close: () => prober.close(),
  };
}

function ejectOutliers({ publisher, log }: NodeServices, member: Member, plan: CheckPlan, onEjected: () => void): void {
  const { host } = member;
  publisher.subscribe({
    onOutlier(pool, id) {
      member.service('failedChecks').emit('failure', pool, id);
      plan.doubt(pool, id);
      if (!member.service('healthOverlay').eject(host.state, { pool, id }, performance.now())) return;
      log.warn({ pool, backend: id }, 'ejected a backend on this node, because requests to it fail');
      onEjected();
      shareEjection(host, plan, { pool, id }, log);
    },
  });
}

function probeReports({ log, metrics }: NodeServices): Pick<ProberOptions, 'onShortage' | 'onProbe' | 'onPoolRemoved'> {
  return {
    onShortage: (detail) =>
      log.warn({ detail }, 'skipping health checks, because this node lacks ports, file descriptors or memory'),
    onProbe: (pool, seconds) => metrics.probed(pool, seconds),
    onPoolRemoved: (pool) => metrics.forgetProbes(pool),
  };
}

/** What the replicated state knows about a backend for which this node has no result yet. */
function previousHealth(
  attached: () => Member['host'] | undefined,
): Pick<ProberOptions, 'isKnownDown' | 'isKnownUp' | 'hasPassed' | 'isStarting' | 'joining'> {
  const fromState = (test: typeof wasUp) => (pool: string, id: string) => {
    const host = attached();
    return host !== undefined && test(host.state, backendKey(pool, id));
  };
  return {
    isKnownDown(pool, id, hadFailed) {
      if (fromState(isReturningMaster)(pool, id)) return true;
      const host = attached();
      if (host === undefined || !wasDown(host.state, backendKey(pool, id), host.nodeId, hadFailed)) return false;
      // If a wrong check has taken a whole pool down, correcting it must end the outage at once.
      return !(hadFailed && isInDeadPool(host.state, pool, id));
    },
    isKnownUp: fromState(wasUp),
    hasPassed: fromState((state, key) => state.verdicts.get(key)?.probe === 'up'),
    isStarting: fromState(isStarting),
    joining: (pool, id) => attached()?.state.verdicts.get(backendKey(pool, id))?.joining,
  };
}

function newObserver(member: Member, prober: Prober, plan: CheckPlan, log: Logger): Observer {
  const { host } = member;
  return new Observer({
    prober,
    onError: (error) => logFailure(log, error, 'cannot report the results of health checks yet'),
    propose: (all) =>
      host.proposeOwn({
        type: 'observe',
        node: host.nodeId,
        incarnation: host.incarnation,
        ...observeFields(host.state, all),
        ...(plan.reach && { reach: plan.reach }),
      }),
    isPaused: () => !member.opened || host.status().leader === null || !host.state.members.has(host.nodeId),
    heartbeatScale() {
      const row = host.state.observers.get(host.nodeId);
      return row?.fresh === true ? (row.heartbeatScale ?? 1) : 1;
    },
  });
}

function isReportDue({ host }: Member, { reach }: CheckPlan): boolean {
  return reach !== undefined && !isDeepStrictEqual(reach, storedReach(host.state, host.nodeId));
}

/** Coalesces updates of the overlay. Each reads all backends, so the longer one takes, the later the next one runs. */
function overlayUpdates(overlay: Overlay, member: Member): { request(): void; close(): void } {
  let timer: NodeJS.Timeout | undefined;
  let restUntilMs = 0;
  let isClosed = false;
  const update = (): void => {
    timer = undefined;
    // The overlay lists only differences from the verdicts, so the proxy threads must get new verdicts first.
    member.feed.flush();
    const startMs = performance.now();
    const isOverdue = ['stalled', 'blocked'].includes(member.work.condition);
    overlay.update(member.host.state, member.work.condition === 'working', startMs, isOverdue);
    const endMs = performance.now();
    restUntilMs = endMs + Math.min((endMs - startMs) * OVERLAY_REST_RATIO, OVERLAY_REST_MAX_MS);
  };
  return {
    request() {
      if (!isClosed && member.opened) timer ??= setTimeout(update, Math.max(0, restUntilMs - performance.now()));
    },
    close() {
      isClosed = true;
      clearTimeout(timer);
    },
  };
}

function machineWarnings({ machines }: ReadonlyState): string[] {
  const [first, ...others] = [...machines.entries()].filter(([, { verdict }]) => verdict === 'down');
  const more = others.length > 0 ? ` (and ${others.length} more; see flotilla health)` : '';
  return first === undefined ? [] : [first[1].reason + more];
}
