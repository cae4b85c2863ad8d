/** Decides what goes into the journal. */
import type { Problem } from '@flotilla/shared';
import { entryOfLine, entryOfProblem } from './entries.ts';
import type { ChangeLine } from './flood-log.ts';
import type { Journal } from './journal.ts';

export class Recorder {
  readonly #journal: Pick<Journal, 'add'>;
  readonly #nodeId: string;
  readonly #peersDown = new Set<string>();
  /** The backends for which this node's own verdict has been recorded. */
  readonly #overridden = new Set<string>();
  #hasBeenReady = false;
  #quorumLoss: Problem | null = null;

  constructor(journal: Pick<Journal, 'add'>, nodeId: string) {
    this.#journal = journal;
    this.#nodeId = nodeId;
  }

  /** The only lasting problem that is not in the replicated state, because it cannot be committed. */
  get quorumLoss(): Problem | null {
    return this.#quorumLoss;
  }

  recordProblem(problem: Problem, endedAt: string | null): void {
    if (problem.code === 'no-quorum') {
      // A lost quorum that no node could report is recorded again when the quorum is back.
      if (endedAt === null && this.#quorumLoss !== null) return;
      this.#quorumLoss = endedAt === null ? problem : null;
    }
    this.#journal.add(entryOfProblem(problem, endedAt));
  }

  started(version: string): void {
    const text = `this node started with version ${version}`;
    this.#add({ event: 'node-started', subject: 'this node', text, reason: '', isWarning: false, fields: {} });
  }

  record(line: ChangeLine): void {
    const { event, subject } = line;
    if (event === 'peer-down') this.#peersDown.add(subject);
    if (event === 'peer-removed') this.#peersDown.delete(subject);
    // Each node records its own readiness, so its peers record only its return.
    if (event === 'peer-ready' || event === 'peer-not-ready') {
      if (this.#peersDown.delete(subject))
        this.#add({ ...line, event: 'peer-up', text: `node ${subject} responds again`, reason: '' });
      return;
    }
    // With a quorum, a node's own verdict precedes that of the cluster by a moment, and would repeat it for each node.
    if (event.startsWith('local-')) {
      if (line.isWarning) this.#overridden.add(subject);
      if (line.isWarning || this.#overridden.delete(subject)) this.#add(line);
      return;
    }
    this.#hasBeenReady ||= event === 'node-ready';
    // Every start passes through several reasons for not being ready. One that lasts becomes a problem.
    if (event !== 'node-not-ready' || this.#hasBeenReady) this.#add(line);
  }

  #add(line: ChangeLine): void {
    this.#journal.add(entryOfLine(line, this.#nodeId, Date.now()));
  }
}
