/**
 * Records the problems that have lasted, and sends messages about them to webhooks. The leader commits a problem
 * together with its message, and commits again once a webhook has accepted it. So a change of the leader loses no
 * message, and repeats one only if it falls between the two. A lost quorum is reported without the log.
 * @dependsOn configuration, problems
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ApiContext } from '../../api/context.ts';
import type { Feature } from '../../node/feature.ts';
import { type Finding, findingOf } from '../../node/finding.ts';
import type { MemberHooks } from '../../node/member-hooks.ts';
import type { Member } from '../../node/member.ts';
import { logTaskFailure } from '../../node/task-failure.ts';
import { isRestoredStore } from '../../recovery/restore.ts';
import { Courier } from './courier.ts';
import { Heartbeat } from './heartbeat.ts';
import { OutageReporter } from './outage-reporter.ts';
import { Planner } from './planner.ts';
import { Relay } from './relay.ts';
import { addNotificationRoutes } from './routes.ts';
import { Sender } from './sender.ts';
import { configuredReceivers, createMessage, queueOf } from './state/outbox.ts';
import type { ProblemChange, WebhookRow } from './state/tables.ts';

/** Rounds are 500 ms apart and not exact, so this selects every second one. */
const PLAN_INTERVAL_MS = 750;
/** A stopping node waits this long for the outcome of its deliveries, so that the next leader does not repeat them. */
const STOP_WAIT_MS = 2_000;

type Listener = (change: ProblemChange) => void;

declare module '../../node/member-hooks.ts' {
  interface MemberServices {
    /**
     * Every node calls its listeners for each committed begin and end, and for its own lost quorum. A problem that
     * becomes critical begins again, with the same `since`. Entries that a starting node replays are left out.
     */
    lastingProblems: { subscribe(listener: Listener): void };
  }
}

export const notifications: Feature = ({ api, settings }) => {
  const sender = new Sender(api.sealing.keyring, settings.clusterName);
  return {
    attach: (member) => attach(member, sender, api),
    routes: (app) => addNotificationRoutes(app, api, sender),
    clusterFindings: ({ webhooks }) => [...webhooks.entries()].flatMap(([name, row]) => webhookFinding(name, row)),
    recordedProblems: ({ problems }) => Array.from(problems.entries(), ([, problem]) => problem),
    close: () => sender.close(),
  };
};

function webhookFinding(subject: string, { error, droppedCount }: WebhookRow): Finding[] {
  const parts = [
    ...(error === null ? [] : [`is failing: ${error}`]),
    ...(droppedCount === 0 ? [] : [`has missed ${droppedCount} ${droppedCount === 1 ? 'message' : 'messages'}`]),
  ];
  const warnings = parts.length === 0 ? [] : [`webhook ${subject} ${parts.join(', and ')}`];
  return findingOf(warnings, { code: 'notification-failing', subject });
}

const TRIAL_WARNING =
  'this node sends no notifications, because it runs a restored backup with a port offset, as a trial does';

function attach(member: Member, sender: Sender, api: ApiContext): MemberHooks {
  const { host } = member;
  const { dataDir, portOffset } = member.options.settings;
  const mayBeTrial = portOffset !== 0 && isRestoredStore(dataDir);
  // The receivers of a trial are those of the real cluster, which its messages and heartbeats would misrepresent.
  const isTrial = (): boolean => mayBeTrial && host.state.members.size <= 1;
  const listeners: Listener[] = [];
  const publish: Listener = (change) => listeners.forEach((listener) => listener(change));
  member.provide('lastingProblems', { subscribe: (listener) => void listeners.push(listener) });
  const outages = new OutageReporter(member, sender, publish);
  const relay = new Relay(host, sender, (id, call) => api.callMember(id, call));
  const courier = leaderCourier(member, relay);
  const heartbeat = new Heartbeat(
    (webhook) => relay.send(webhook, createMessage('', 0, {})),
    () => performance.now(),
  );
  let isStopping = false;
  const deliver = (): void => {
    if (isStopping || isTrial()) return;
    if (host.state.outbox.size > 0) courier.run(host.state.webhooks.sortedKeys());
    const heartbeats = configuredReceivers(host.state).filter(({ format }) => format === 'heartbeat');
    heartbeat.run(
      heartbeats.map(({ urlSecret }) => urlSecret),
      () => isWell(member),
    );
  };
  const checkOutage = (): void => {
    if (!isStopping && !isTrial() && !member.conditions().removed) outages.check();
  };
  return {
    start: () => void outages.load(),
    // Rounds of node tasks stall without a quorum, so both hooks are needed.
    onNodeRound: checkOutage,
    onNotWorking: checkOutage,
    onChange({ notices, items }) {
      if (member.tasks.caughtUp) notices.problems?.forEach(publish);
      if (items.secrets.size > 0) courier.retryNow();
    },
    leaderTasks: [{ run: recordingTask(member) }, { run: deliver }],
    findings: () => [
      ...[...outages.errors].flatMap(([name, error]) => webhookFinding(name, { error, droppedCount: 0 })),
      ...(host.status().role === 'leader' ? heartbeat.findings() : []),
      ...findingOf(isTrial() && configuredReceivers(host.state).length > 0 ? [TRIAL_WARNING] : [], {
        code: 'notification-failing',
        subject: host.nodeId,
      }),
    ],
    close: () => outages.close(),
    async stop() {
      isStopping = true;
      const settled = Promise.all([courier.settled(), outages.courier.settled()]).then(() => outages.saved());
      await Promise.race([settled, sleep(STOP_WAIT_MS, undefined, { ref: false })]);
    },
  };
}

/** A warning can last for weeks, so only one about the messages themselves stops the heartbeats. */
function isWell(member: Member): boolean {
  const { items, isComplete } = member.service('problems').list();
  const { webhooks, problems } = member.host.state;
  // After a restart, the list needs a moment to have the recorded problems again.
  const all = [
    ...items,
    ...Array.from(problems.entries(), ([id, problem]) => items.find((item) => item.id === id) ?? problem),
  ];
  const isMute = Iterator.from(webhooks.entries()).some(([, { error }]) => error !== null);
  return isComplete && !isMute && all.every(({ severity }) => severity !== 'critical');
}

function recordingTask(member: Member): (leaderSinceMs: number) => Promise<void> {
  const { host } = member;
  let term: { readonly sinceMs: number; readonly planner: Planner } | undefined;
  let plannedMs = -Infinity;
  return async (sinceMs) => {
    const nowMs = performance.now();
    if (nowMs - plannedMs < PLAN_INTERVAL_MS) return;
    plannedMs = nowMs;
    if (term?.sinceMs !== sinceMs) term = { sinceMs, planner: new Planner() };
    const { items, isComplete, omittedCount } = member.service('problems').list();
    // A problem that did not fit into the list has not ended. The worst come first, so planned work is omitted first.
    const isTruncated = omittedCount > 0 && items.at(-1)?.severity !== 'planned';
    const update = term.planner.plan({
      items: items.filter(({ code }) => code !== 'no-quorum'),
      isComplete: isComplete && !isTruncated,
      recorded: host.state.problems,
      isDown: (node) => host.state.members.get(node)?.alive === false,
      nowMs,
      wallMs: Date.now(),
    });
    if (update !== null) await host.proposeAsLeader({ type: 'cluster.problems', ...update });
  };
}

function leaderCourier({ host, options: { log } }: Member, relay: Relay): Courier {
  return new Courier({
    next: (webhook) => queueOf(host.state, webhook)[0],
    send: (webhook, message) => relay.send(webhook, message),
    async report(report) {
      const { webhook, id, error, isDropped } = report;
      if (error !== null && !isDropped && host.state.webhooks.get(webhook)?.error === error) return;
      if (error === null) log.info({ webhook, id }, 'notification delivered');
      else log.warn({ webhook, id }, `notification ${isDropped ? 'dropped' : 'not delivered'}: ${error}`);
      await host.proposeOwn({ type: 'cluster.delivery', ...report });
    },
    onError: (error) => logTaskFailure(log, error, 'cannot record the delivery of a notification'),
    nowMs: () => performance.now(),
  });
}
