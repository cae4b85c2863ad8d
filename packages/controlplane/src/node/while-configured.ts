/** Runs the background part of a feature only while its condition holds, so that an unused feature costs nothing. */
import { errorText } from '@flotilla/shared';
import type { ReadonlyState } from '../state-machine/index.ts';
import type { MemberHooks } from './member-hooks.ts';
import type { Member } from './member.ts';

/** `onRouting` first gets the whole current snapshot. `close` is called when the condition ends or the member closes. */
type Part = Pick<MemberHooks, 'onRouting' | 'onNodeRound' | 'nodeTasks' | 'leaderTasks' | 'findings' | 'close'>;

interface Conditional<Code> {
  /** Evaluated at the start, after each batch of log entries and after a restore, so it must be cheap. */
  readonly when: (state: ReadonlyState) => boolean;
  /**
   * Imports the code of the part. Nothing waits for that, so a part on which traffic or failover depends must not have
   * this function. It then starts together with the change, or with the member.
   */
  readonly load?: () => Promise<Code>;
  /** Called each time the condition begins to hold. */
  readonly start: (code: Code) => Part;
}

export function whileConfigured<Code = void>(member: Member, { when, load, start }: Conditional<Code>): MemberHooks {
  let loaded = load === undefined ? { code: undefined as Code } : null;
  let part: Part | null = null;
  let [isLoading, isClosed] = [false, false];
  let loggedReason = '';

  function reconcile(): void {
    if (isClosed || !when(member.host.state)) {
      part?.close?.();
      part = null;
    } else if (loaded === null) {
      if (!isLoading) void loadCode();
    } else if (part === null) {
      part = start(loaded.code);
      const snapshot = part.onRouting && member.feed.current();
      if (snapshot) part.onRouting?.(snapshot);
    }
  }

  async function loadCode(): Promise<void> {
    isLoading = true;
    try {
      loaded = { code: (await load?.()) as Code };
      reconcile();
      // The round that followed the change came too early for this part.
      if (part?.leaderTasks !== undefined) member.leaderTasks.run();
    } catch (error) {
      // Each log entry causes another attempt, so only a new reason is logged.
      const reason = errorText(error);
      if (reason !== loggedReason)
        member.options.log.error(
          { reason },
          'cannot start a feature; if the installation has changed, restart this node',
        );
      loggedReason = reason;
    }
    isLoading = false;
  }

  return {
    start: reconcile,
    onChange: reconcile,
    onRestore: reconcile,
    onRouting: (snapshot, removed) => part?.onRouting?.(snapshot, removed),
    onNodeRound: () => part?.onNodeRound?.(),
    findings: () => part?.findings?.() ?? [],
    get nodeTasks() {
      return part?.nodeTasks ?? [];
    },
    get leaderTasks() {
      return part?.leaderTasks ?? [];
    },
    close() {
      isClosed = true;
      reconcile();
    },
  };
}
