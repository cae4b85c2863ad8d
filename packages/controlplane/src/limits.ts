/** All limits and timeouts of the control thread. Each name includes its unit. */

/** After this timeout, a proposal or linearizable read fails or is reported as having an unknown outcome. */
export const proposalTimeoutMs = 4_000;
/** Added to the proposal timeout per MiB of a command, because all nodes must read, validate and store it first. */
export const proposalTimeoutPerMibMs = 2_000;
/** Added to the proposal timeout per configuration item, if the command affects the whole configuration. */
export const proposalTimeoutPerItemMs = 0.25;
/** Request bodies of this size are processed in steps, so that heartbeats can be sent in between. */
export const largeBodyBytes = 262_144;
/** The largest `timeoutMs` that a client may request. */
export const waitMaxMs = 60_000;
export const waitDefaultMs = 10_000;
/** Delay before retrying a failed request that checks whether a peer serves a revision. */
export const servedRetryMs = 50;
/** The timeout of that request exceeds the time that the peer may wait by this margin. */
export const servedSlackMs = 1_000;
/** Maximum number of listeners named in that request. With more, all listeners are checked. */
export const servedListenersMax = 50;
/** Timeout for a peer's port check. A slow peer is skipped, and reports any error when it applies the change. */
export const portCheckTimeoutMs = 1_500;
export const portsCheckedMax = 256;
export const peerPollMs = 1_000;
export const peerPollTimeoutMs = 1_000;

export const bodyLimitBytes = 16 * 1024 * 1024;
/** The body limit of routes that need no token. */
export const publicBodyLimitBytes = 4_096;
export const bodyDepthMax = 32;
/**
 * Maximum entries per list or map in a body, and maximum lists and maps in total. Both are twice what a valid document
 * can have.
 */
export const bodyItemsMaxCount = 100_000;
export const bodyContainersMaxCount = 2_000_000;
/** Timeout for receiving a complete API request. */
export const apiRequestTimeoutMs = 60_000;
/** Further API connections are closed immediately, so that idle clients cannot exhaust the node's file descriptors. */
export const apiConnectionsMax = 4_096;
/** The keep-alive timeout that the API advertises to clients. */
export const apiKeepAliveMs = 72_000;
/**
 * Idle API connections are closed after this time. It exceeds both the keep-alive timeout and the longest wait for a
 * response.
 */
export const apiIdleMs = apiKeepAliveMs + 1_000;
export const urlParameterMaxBytes = 300;

/** Interval between log warnings about a certificate that expires soon. */
export const expiryWarnEveryMs = 24 * 3_600_000;

/** Invalid tokens allowed from one address per window before it gets status 429. */
export const loginFailuresMax = 20;
export const loginWindowMs = 60_000;
/** Maximum number of addresses whose failed logins are tracked. The oldest are evicted first. */
export const loginAddressesMax = 10_000;

export const idempotencyKeyMaxBytes = 200;

/** Health probes start in bursts of this size, with this interval between bursts. */
export const probeBurstCount = 128;
export const probeBurstEveryMs = 8;
/** Maximum concurrent probes. The second half is reserved for pools with few probes in flight. */
export const probesOpenMaxCount = 16_384;
export const probesOpenPerPoolCount = 8;
export const probeJitterRatio = 0.1;
export const probeBodyMaxBytes = 65_536;
export const probeDetailMaxBytes = 120;
/**
 * After an idle period, a changed observation is proposed after this delay, so that simultaneous changes share a
 * command.
 */
export const observeSoonMs = 2;
/** Subsequent observations are batched for this long. */
export const observeBatchMs = 25;
export const observeBatchMax = 500;
export const observeRetryMs = 1_000;

/**
 * After an idle period, changed weights, states and verdicts are published after this delay, or at once if a client is
 * waiting.
 */
export const publishDelayMs = 2;
/** Publishing interval under continuous changes. Each publication wakes every proxy thread. */
export const publishEveryMs = 8;
/** How long a scrape waits for the counters of the proxy threads. */
export const collectTimeoutMs = 250;
/** After this long without a quorum, local probe results override the stale verdicts. */
export const overlayAfterMs = 2_000;
/** How long a starting control thread waits for the proxy threads to report their active index. */
export const threadReportTimeoutMs = 1_000;
/** The leader considers a member dead after this long without a heartbeat. */
export const livenessTimeoutMs = 3_000;
/** The shorter liveness timeout that applies if the connection to the member is also down. */
export const livenessUnlinkedMs = 1_000;
export const livenessCheckMs = 500;

export const watchClientsMax = 256;
/** Number of events buffered for watchers that reconnect. */
export const watchBufferCount = 4_096;
export const watchHeartbeatMs = 15_000;

/** Number of cluster events kept for the event list. Actions are recorded separately, in the audit trail. */
export const eventsKeptCount = 1_000;
/** If this many backends of a pool go down or recover at once, they are reported as one event. */
export const eventsSummedCount = 4;
/** A node records an event after this long without a quorum. */
export const quorumMissedMs = 2_000;

/** Maximum time between failing the readiness check and closing connections in a drain. */
export const drainPropagationMaxMs = 600_000;
/** Longer YAML is parsed in a worker thread, whose heap is limited to a base size plus a multiple of the text size. */
export const yamlInlineMaxChars = 32_768;
export const yamlHeapBaseMb = 256;
export const yamlHeapRatio = 16;
export const yamlJobsMaxCount = 8;
/** Heartbeat interval of a node whose observations have not changed. The state drops observers after 15 s. */
export const observeHeartbeatMs = 4_000;
/** Log time advances at least this often. */
export const leaderTickMs = 1_000;
export const affinityKeyBytes = 32;
/** Pins that arrive within this time are committed together. The proxy threads batch them for the same time first. */
export const pinBatchMs = 4;
/**
 * Maximum pins per command. Keeps even unoptimized code from blocking the event loop for more than a few tens of
 * milliseconds.
 */
export const pinBatchMax = 1_024;
/** Maximum number of pin commands in flight. */
export const pinCommandsMax = 8;
/** Maximum number of queued pins. Beyond it only required pins are accepted, up to twice this number. */
export const pinQueueMax = 32_768;
/** Retry delay if there is no leader or a pin command has failed. */
export const pinRetryMs = 100;
/** If a pin command takes longer than this, the log is considered overloaded. */
export const pinLagMaxMs = 500;
/** Number of pin table segments that one request clears concurrently. */
export const sessionClearsConcurrent = 16;
/** The highest feature level that this version supports. Lower levels are released and frozen: see docs/versions.md. */
export const featureLevel = 6;
/**
 * How long a change that needs the next feature level waits for the leader to raise it, if all members support that
 * level.
 */
export const levelWaitMs = 3_000;
/** Random part of a replica id. */
export const incarnationBytes = 8;
/** How often a node with a full disk checks for free space, and how much it needs to reopen its store. */
export const spaceCheckMs = 1_000;
export const spaceToReturnBytes = 64 * 1024 * 1024;
/** How often a fenced node checks whether it can take the next step of healing. */
export const healingCheckMs = 250;
/** Interval and maximum number of attempts with which a fenced node sends a summary of its state for comparison. */
export const inspectionSentMs = 1_000;
export const inspectionsSentCount = 5;
/** Number of stores of fenced replicas that are kept in the data directory. The oldest are deleted first. */
export const fencedStoresKeptCount = 2;
/**
 * Maximum number of entries that a learner may lag behind when it is promoted. Allows for entries that arrive
 * meanwhile.
 */
export const promotionLagMax = 512;
/** A learner is not promoted if it has not responded for this long. */
export const promotionIdleMaxMs = 1_000;
export const nodeTasksMs = 500;
/** Maximum number of reasons for not being ready that are shared between nodes. */
export const reasonsMaxCount = 10;
/** The same backend is proposed for ejection at most this often by one node. */
export const outlierRepeatMs = 1_000;
export const shareWindowMs = 60_000;
/** Delay of the first sample for backend shares. By then the proxy threads are running but have had little traffic. */
export const shareFirstSampleMs = 250;
/** Grace period for API requests in flight when the node stops. */
export const apiCloseMs = 1_000;
/** The time to transfer leadership and close the log if open connections have used up the drain deadline. */
export const closeAfterDrainMs = 2_000;
export const joinRetryMs = 1_000;
/**
 * How often a node that cannot reach its cluster searches for it, when it first logs this, and how often it logs it
 * again.
 */
export const searchEveryMs = 1_000;
export const searchLogAfterMs = 2_000;
export const searchLogEveryMs = 10_000;
/** Number of members that a rejected node queries to find out whether it was removed. */
export const removalQueriedCount = 5;
/** Delay before retrying a membership change that conflicted with a pending one. */
export const confPendingRetryMs = 20;
/** Timeout for a request to another node's API. */
export const nodeCallTimeoutMs = 6_000;
/** Maximum age of a signed call between nodes, in log time. Limits replay of captured requests. */
export const nodeCallAgeMaxMs = 60_000;
/** Timeout for having a peer remove this node, which takes two consecutive proposals. */
export const removalTimeoutMs = 2 * proposalTimeoutMs + 2_000;
export const nodeResponseMaxBytes = 4 * 1024 * 1024;
export const transferTimeoutMs = 3_000;
/** Size of each part if a document is split across several commands. */
export const documentStepBytes = 6 * 1024 * 1024;
/**
 * With at least this many pools, backends, certificates and routes, work on the whole configuration is announced to the
 * peers.
 */
export const largeConfigCount = 1_000;
/**
 * How long a node counts as busy after a long command, and again per MiB of it. Covers publishing and the first health
 * checks.
 */
export const busyAfterApplyMs = 1_500;
/** Certificate validation yields to the event loop at this interval. */
export const certificateSliceMs = 10;
/** Maximum size of a command in the log. */
export const commandMaxBytes = 12 * 1024 * 1024;
/**
 * Digests are compared at every multiple of this index, and twice per second of log time. Hashing this rarely is cheap:
 * in a busy cluster, most history rows are deleted before they would be hashed.
 */
export const digestEveryCount = 16_384;
/** Enough digests to cover the last half minute. */
export const digestsKeptCount = 64;
/** How often writes check whether the leader still has a quorum. */
export const quorumCheckMs = 5;
export const explainHeadersMax = 64;
export const watchBacklogMaxBytes = 1024 * 1024;
export const clusterIdBytes = 16;
/** Entries that recovery applies at once. */
export const recoveryBatchCount = 1_024;
/** Entries that `flotilla log` decodes at once. */
export const logReadBatchCount = 256;
/** Maximum number of concurrent DNS lookups for backend discovery. */
export const lookupsConcurrentMax = 32;
/** Timeout for one query to one DNS server, and the number of attempts. */
export const lookupTimeoutMs = 2_000;
export const lookupAttemptsCount = 2;
/** Maximum number of SRV targets that one lookup resolves, in total and concurrently. */
export const lookupTargetsMax = 1_000;
export const lookupTargetsConcurrent = 16;
/** An address is removed only after it was missing from this many consecutive DNS answers. */
export const missedAnswersMin = 3;
/**
 * If addresses have returned after an absence, missing addresses are kept for this multiple of that absence, up to a
 * maximum.
 */
export const absenceGraceRatio = 3;
export const absenceGraceMaxMs = 1_800_000;
/** A DNS name is reported as failing after this long without an answer. */
export const nameErrorAfterMs = 10_000;

/** How often a node renews the leases of its addresses; the shortest lease lasts six times as long. */
export const renewEveryMs = 250;
/** Maximum number of renewals in flight. Without a leader they would otherwise pile up. */
export const renewalsMax = 6;
/** The keep-alive thread sends keep-alives on its own if the control thread is this late with a renewal. */
export const keepAliveLateMs = 50;
/**
 * The keep-alive thread stops if the control thread is blocked for this long, which is longer than the largest change
 * takes.
 */
export const controlBlockedMaxMs = 10_000;
/** Keeps a datagram below the minimum MTU of IPv6. */
export const keepAliveTokensMaxCount = 48;
/** Votes and terms are proposed again after this time, until the state shows them. */
export const leaseProposalRetryMs = 250;
/**
 * Voters stop acknowledging a holder whose renewals have been missing from a working log for this long, since it is not
 * applying changes.
 */
export const leaseUnloggedMaxMs = 5_000;
/**
 * With an external store: how long keep-alives can bridge an outage of the store, and how many nodes acknowledge them.
 */
export const storeAbsentMaxMs = 30_000;
export const storeVotersMaxCount = 7;
/** How often the host names of other nodes are resolved for keep-alives. */
export const keepAliveResolveMs = 5_000;
/** A live voter that acknowledges nothing for this long is logged. */
export const keepAliveWarnAfterMs = 15_000;
/** Connections to the local socket on which the steering process receives renewals. */
export const renewalReadersMaxCount = 8;
/** With `takeWithoutQuorum`, a holder continues without its lease from this long before the kernel would remove the address. */
export const overdueLeadMs = 400;
/** A holder does not continue without its lease for this long after a voter has reported the lease as lost. */
export const leaseLostMs = 10_000;
export const steeringCheckMs = 250;
/**
 * How often a node with the kernel engine checks for unresponsive holders, and how long the result is valid for early
 * takeover.
 */
export const earlyTakeoverCheckMs = 40;
export const earlyTakeoverValidMs = 400;
/** Maximum number of reasons why a node cannot hold addresses. More would not fit into its report. */
export const steeringReasonsMax = 256;
/**
 * How often a stopping node checks whether peers have taken over its addresses, and how long neighbors need to learn of
 * the move.
 */
export const withdrawCheckMs = 10;
export const neighborUpdateMs = 200;
/** How long a stopping node waits for the rule that blocks new connections, and then for handshakes in progress. */
export const steeringClosingMaxMs = 600;
export const handshakeGraceMs = 20;
/** An anycast address is withdrawn after this long without a message from the control thread. */
export const anycastLifeMs = 2_500;
/** A node acquires no address for this long after it starts, because its previous process may still hold one. */
export const steeringSettledMs = 1_300;
/** Minimum and maximum interval at which the leader checks for expired leases. */
export const leaseCheckMinMs = 10;
export const leaseCheckMaxMs = 250;
/**
 * After rebuilding the DNS records, wait this multiple of the time it took. Limits the cost to about 5% of the thread's
 * time.
 */
export const dnsRestRatio = 20;
/** How often a DNS server confirms that its state is current, and for how long it may then answer NXDOMAIN. */
export const dnsConfirmEveryMs = 1_000;
export const dnsCurrentForMs = 4_000;
/**
 * Timeout and retry delay for fetching a peer's flow table. It is fetched one listener at a time, and large tables are
 * slow.
 */
export const flowSyncTimeoutMs = 35_000;
export const flowSyncRetryMs = 250;
/** How often flow sync checks whether the response has arrived or the peer has died. */
export const flowSyncCheckMs = 10;
/** How long a stopping node waits for peers to take over its addresses. */
export const withdrawMaxMs = 2_000;
/**
 * Maximum additional wait for routers and resolvers. Unlike a drain, the sender of a stop signal does not wait
 * indefinitely.
 */
export const withdrawWaitMaxMs = 60_000;
/** Default and maximum duration of a request trace. */
export const traceDefaultSeconds = 300;
export const traceMaxSeconds = 3_600;
/** Number of traces that a node keeps, including finished ones, and the number of most recent lines kept per trace. */
export const tracesMaxCount = 5;
export const traceLinesMaxCount = 1_000;
/** Maximum length of a string in a trace line, since clients can send long values. */
export const traceTextMaxChars = 1_024;
/** Failed requests that a node keeps, the length of each text in them, and how many one response has. */
export const failuresKeptCount = 10_000;
export const failureTextMaxChars = 256;
export const failuresShownCount = 100;
export const failuresShownMaxCount = 1_000;
/** Additional time that a drain waits for virtual addresses to move. */
export const addressesMoveMaxMs = 10_000;
/**
 * With `takeWithoutQuorum`, a node takes over unheld addresses once it has had no quorum for this long beyond the
 * longest lease.
 */
export const orphanAfterMs = 10_000;
/** Surviving nodes take turns at this interval, so that each one sees the addresses that the previous one took. */
export const orphanTurnMs = 5_000;
/** Sampling interval and number of samples for the traffic charts, which cover 15 minutes. */
export const seriesStepMs = 5_000;
export const seriesStepsCount = 180;
/** The busiest backends are stored individually in a sample, at about 45 bytes each. The rest are summed. */
export const seriesBackendsMax = 1_000;
/** How long a sample waits for the counters of the proxy threads. */
export const seriesCollectMs = 1_000;
/** Samples are requested only after this delay, so that every node has taken them. */
export const seriesLagMs = 1_500;
/** Number of its busiest backends that a node offers as candidates for the cluster-wide ranking. */
export const seriesRankedMax = 100;
/**
 * Default and maximum number of backends listed by name in a response. The default is what a chart can show legibly.
 */
export const seriesShownCount = 7;
export const seriesShownMax = 20;
/** Timeout for fetching the samples of peers. */
export const seriesPeerTimeoutMs = 1_500;
