/**
 * Mutations that the simulator must detect. Each one injects a bug by replacing source text at load time, so the
 * product needs no hooks for it. `find` must occur exactly once in its file.
 */
export interface Mutation {
  readonly name: string;
  /** A mutation has several changes if the rule is enforced in more than one location. */
  readonly changes: readonly Change[];
  /** The mutation must be detected within this many seeds. A harmless one must pass all of them. */
  readonly withinSeeds: number;
  /** Marks a control: a change that breaks no rule on its own, and that other mutations build on. */
  readonly isHarmless?: true;
}

export interface Change {
  /** Path relative to packages/raft/src, or to packages/controlplane/src if it starts with `state` or `features/`. */
  readonly file: string;
  readonly find: string;
  readonly replace: string;
}

const SEEDS = 40;
const MANY_SEEDS = 150;

/**
 * Makes the leader probe with empty appends, as in the paper. This is correct, but then only the follower's own bound
 * stops it from committing a stale tail.
 */
const EMPTY_PROBES = [
  'core/replication.ts',
  'const hasEntries = !full && progress.next <= lastToSend(s, progress);',
  "const hasEntries = !full && progress.state !== 'probe' && progress.next <= lastToSend(s, progress);",
] as const;

function mutation(name: string, file: string, change: readonly [string, string], withinSeeds = SEEDS): Mutation {
  return { name, changes: [{ file, find: change[0], replace: change[1] }], withinSeeds };
}

/** A mutation of several changes, for a bug that shows only if a second safeguard is removed too. */
function combined(
  name: string,
  ...changes: readonly (readonly [file: string, find: string, replace: string])[]
): Mutation {
  return { name, changes: changes.map(([file, find, replace]) => ({ file, find, replace })), withinSeeds: MANY_SEEDS };
}

export const MUTATIONS: readonly Mutation[] = [
  // Votes.
  mutation('sends a vote before it is durable', 'core/election.ts', [
    "sendDurable(s, from, { type: 'vote-response', term: s.term, pre: false, granted: true,",
    "send(s, from, { type: 'vote-response', term: s.term, pre: false, granted: true,",
  ]),
  mutation('requests votes before the self-vote is durable', 'core/election.ts', [
    'else sendDurable(s, peer, request);',
    'else send(s, peer, request);',
  ]),
  mutation('votes twice in a term', 'core/election.ts', [
    's.vote === from || (s.vote === null && s.leader === null) ||',
    's.leader === null ||',
  ]),
  mutation(
    'forgets its vote on restart',
    'core/state.ts',
    ['vote: hard.term < log.lastTerm ? null : hard.vote,', 'vote: null,'],
    MANY_SEEDS,
  ),
  mutation('compares logs by length only', 'core/log.ts', [
    'return term > this.lastTerm || (term === this.lastTerm && index >= this.lastIndex);',
    'return index >= this.lastIndex;',
  ]),
  mutation('votes without comparing logs', 'core/log.ts', [
    'return term > this.lastTerm || (term === this.lastTerm && index >= this.lastIndex);',
    'return term >= 0 && index >= 0;',
  ]),
  mutation('treats half of the voters as a majority', 'core/quorum.ts', [
    'return Math.floor(voterCount / 2) + 1;',
    'return Math.max(1, Math.floor(voterCount / 2));',
  ]),
  mutation(
    'ignores the outgoing voters of a joint configuration',
    'core/quorum.ts',
    [
      'return Math.min(majorityValue(conf.voters, valueOf), majorityValue(conf.votersOutgoing, valueOf));',
      'return majorityValue(conf.voters, valueOf);',
    ],
    MANY_SEEDS,
  ),
  mutation('counts the votes of learners', 'core/quorum.ts', [
    'const incoming = majorityVote(conf.voters, votes);',
    'const incoming = majorityVote([...conf.voters].slice(0, 1).concat(conf.learners), votes);',
  ]),
  // Log and commit.
  mutation('counts its own entries before they are durable', 'core/replication.ts', [
    '(id === s.self ? s.durable :',
    '(id === s.self ? s.log.lastIndex :',
  ]),
  mutation('acknowledges entries before they are durable', 'core/following.ts', [
    'function acknowledge(s: RaftState, to: ReplicaId, index: Index): void {\n  sendDurable(',
    'function acknowledge(s: RaftState, to: ReplicaId, index: Index): void {\n  send(',
  ]),
  mutation('accepts entries without checking the previous term', 'core/following.ts', [
    'if (message.prevIndex >= s.commit && known !== message.prevTerm)',
    'if (message.prevIndex > s.log.lastIndex)',
  ]),
  mutation('truncates matching entries after an append', 'core/following.ts', [
    'const fresh = unmatchedSuffix(s, message.entries);',
    'const fresh = message.entries.filter((entry) => entry.index > s.commit);',
  ]),
  mutation('keeps a conflicting tail', 'core/following.ts', [
    's.log.termAt(entry.index) !== entry.term) {',
    's.log.termAt(entry.index) === undefined) {',
  ]),
  mutation(
    'counts stale writes after a truncation',
    'core/following.ts',
    ['for (const write of s.writes) write.durableTo = Math.min(write.durableTo, from - 1);', ''],
    MANY_SEEDS,
  ),
  mutation('applies uncommitted entries', 'core/applying.ts', [
    'while (!s.installing && s.applying < Math.min(s.commit, s.durable)) {\n    const last = Math.min(s.commit, s.durable);',
    'while (!s.installing && s.applying < s.durable) {\n    s.commit = Math.max(s.commit, s.durable);\n    const last = s.durable;',
  ]),
  mutation(
    'commits entries of earlier terms by counting replicas',
    'core/replication.ts',
    ['if (index <= s.commit || s.log.termAt(index) !== s.term) return;', 'if (index <= s.commit) return;'],
    MANY_SEEDS,
  ),
  {
    ...combined('control: a leader that probes with empty appends', EMPTY_PROBES),
    withinSeeds: SEEDS,
    isHarmless: true,
  },
  combined(
    'follower adopts any commit index (with empty probes)',
    [
      'core/following.ts',
      's.commit = Math.max(s.commit, Math.min(message.commit, s.matched));\n  acknowledge(',
      's.commit = Math.max(s.commit, Math.min(message.commit, s.log.lastIndex));\n  acknowledge(',
    ],
    EMPTY_PROBES,
  ),
  combined(
    'follower acknowledges its whole log (with empty probes)',
    ['core/following.ts', 'acknowledge(s, from, lastNew);', 'acknowledge(s, from, s.log.lastIndex);'],
    EMPTY_PROBES,
  ),
  combined(
    "heartbeat commits beyond the follower's match index",
    [
      'core/following.ts',
      's.commit = Math.max(s.commit, Math.min(message.commit, s.matched));\n  send(',
      's.commit = Math.max(s.commit, Math.min(message.commit, s.log.lastIndex));\n  send(',
    ],
    ['core/reads.ts', 'const commit = Math.min(progress.match, s.commit);', 'const { commit } = s;'],
  ),
  mutation(
    'leader ignores a later term in acknowledgements',
    'core/receiving.ts',
    [
      'if (message.term > s.term && !handleHigherTerm(s, from, message)) return;',
      "if (message.term > s.term && (message.type === 'append-response' || !handleHigherTerm(s, from, message))) return;",
    ],
    MANY_SEEDS,
  ),
  // Reads.
  mutation('serves reads under an expired lease', 'core/reads.ts', [
    '    if (read.confirmSeq > confirmed || read.index === -1) break;',
    `    const contactMs = quorumValue(s.conf, (id) => id === s.self ? Infinity : (leading.progress.get(id)?.lastContactMs ?? 0));
    const leased = s.nowMs - contactMs < 2 * s.config.electionMaxMs;
    if ((read.confirmSeq > confirmed && !leased) || read.index === -1) break;`,
  ]),
  mutation('serves reads without confirming leadership', 'core/reads.ts', [
    'if (read.confirmSeq > confirmed || read.index === -1) break;',
    'if (read.index === -1) break;\n    if (confirmed < 0) break;',
  ]),
  mutation(
    'serves reads before the first commit of the term',
    'core/reads.ts',
    ['const index = s.commit >= leading.termStart ? s.commit : -1;', 'const index = s.commit;'],
    MANY_SEEDS,
  ),
  mutation('reuses a read round', 'core/reads.ts', [
    'leading.reads.push({ seq, from, index, confirmSeq: s.readSeq + 1 });',
    'leading.reads.push({ seq, from, index, confirmSeq: s.readSeq });',
  ]),
  mutation('resolves a read before its index is applied', 'driver/reads.ts', [
    'if (index <= applied) this.#settle(callers, index);',
    'if (index <= applied + 3) this.#settle(callers, index);',
  ]),
  // Membership.
  mutation('ignores the configuration of an installed snapshot', 'core/snapshotting.ts', [
    '  s.conf = meta.conf;\n',
    '',
  ]),
  mutation(
    'saves a snapshot with the latest configuration',
    'driver/conf-history.ts',
    ['if ((this.#known[i]?.index ?? Infinity) <= index) found = i;', 'found = i;'],
    MANY_SEEDS,
  ),
  mutation(
    'accepts a membership change while another is pending',
    'core/membership.ts',
    [
      "  if (leading.pendingConfIndex > s.applying) return 'conf-pending';\n  if (isJoint(s.conf) && change.steps.length > 0) return 'conf-pending';",
      "  if (isJoint(s.conf) && change.steps.length > 0) return 'conf-pending';",
    ],
    MANY_SEEDS,
  ),
  mutation('changes several voters without a joint configuration', 'core/conf-change.ts', [
    'if (voterDistance(conf.voters, simple.voters) <= 1) return simple;',
    'if (voterDistance(conf.voters, simple.voters) <= 3) return simple;',
  ]),
  // Disk.
  mutation('batches are not synced', 'storage/write-lane.ts', ['{ sync: true }', '{ sync: false }']),
  mutation(
    'truncation is not written',
    'driver/persister.ts',
    ['truncateFrom = truncateFrom === null ? effect.truncateFrom : Math.min(truncateFrom, effect.truncateFrom);', ''],
    MANY_SEEDS,
  ),
  mutation('merges writes with the oldest hard state', 'driver/persister.ts', [
    'effects.findLast((effect) => effect.barrier !== true)',
    'effects.find((effect) => effect.barrier !== true)',
  ]),
  mutation('effects released before the write', 'driver/persister.ts', [
    'storage.persist(batch).then(',
    'this.#options.onDurable(effects.splice(0));\n    storage.persist(batch).then(',
  ]),
  mutation('disk errors are ignored', 'storage/write-lane.ts', [
    '        job.reject(this.#failed);\n        this.#next();',
    '        this.#failed = null;\n        job.resolve();\n        this.#next();',
  ]),
  mutation(
    'ignores the checksums of entries',
    'storage/records.ts',
    [
      'if (crc32(value.subarray(at, reader.at)) !== crc) throw new FormatError(`checksum of entry ${first + i} differs`);',
      '',
    ],
    MANY_SEEDS,
  ),
  mutation('activates a snapshot before its last chunk is written', 'storage/snapshot-store.ts', [
    '    await writer.flush();\n    const saved',
    '    const saved',
  ]),
  // A request during startup applied the log to an empty state, which the snapshot then overwrote.
  combined(
    'steps before the snapshot is restored',
    [
      'driver/runtime.ts',
      'if (this.#draining || this.#stopped || !this.started) return;',
      'if (this.#draining || this.#stopped) return;',
    ],
    [
      'driver/runtime.ts',
      `      await this.snapshots.restore(recovered.snapshot);
      this.applier.beginAfter(recovered.snapshot);`,
      `      this.applier.beginAfter(recovered.snapshot);
      await this.snapshots.restore(recovered.snapshot);`,
    ],
  ),
  mutation(
    'does not detect an old copy of the store',
    'storage/recover.ts',
    [' || witness.batch > hardRecord.batch),', '),'],
    MANY_SEEDS,
  ),
  mutation(
    'records a failed write as durable',
    'storage/level-storage.ts',
    ['(batch = this.#durableBatch)', '(batch = this.#batch)'],
    MANY_SEEDS,
  ),
  // Rolling upgrades.
  mutation('newer commands are not held back', 'state-machine/apply.ts', [
    'checkFeatureLevel({ state, index }, decoded.command.type) ?? applyCommand(',
    'applyCommand(',
  ]),
  mutation('feature level is raised while a member lacks it', 'state-machine/raise.ts', [
    'if (rows.length === 0 || behind.length > 0) {',
    'if (rows.length === 0) {',
  ]),
  mutation(
    'admits an older release after the feature level was raised',
    'features/membership/state/members.ts',
    ['if (featureLevel < level) {', 'if (featureLevel < 0) {'],
    MANY_SEEDS,
  ),
  // The choice of voters.
  mutation(
    'demotes a working voter while another is down',
    'features/membership/state/voter-plan.ts',
    ['followers.find(({ isCurrent }) => !isCurrent)', 'followers.find(({ isCurrent }) => isCurrent)'],
    MANY_SEEDS,
  ),
  // Proposals.
  mutation('retries a proposal that may be committed', 'driver/proposals.ts', [
    "if (pending.state === 'sent' && pending.term < entry.term) this.#retryLater(pending, nowMs);",
    "if (pending.state === 'sent' && pending.term <= entry.term + 1) this.#retryLater(pending, nowMs);",
  ]),
  mutation('uses fractional timestamps', 'core/log-time.ts', [
    'Math.floor(s.nowMs + s.logLeadMs)',
    '(s.nowMs + s.logLeadMs)',
  ]),
];
