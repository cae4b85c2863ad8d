/**
 * Every bound of the control thread, with its unit in its name.
 */

/** A proposal or a linearizable read that has no answer by then is refused or declared of unknown outcome. */
export const proposalTimeoutMs = 4_000;
/** On top of it for each MiB of a command: all nodes read, check and store it before there is an answer. */
export const proposalTimeoutPerMibMs = 2_000;
/** And for each item of the configuration, if the command works on all of it. */
export const proposalTimeoutPerItemMs = 0.25;
/** A body of this size is worked on in turns, between which heartbeats leave. */
export const largeBodyBytes = 262_144;
/** The longest `timeoutMs` that a caller may ask for. */
export const waitMaxMs = 60_000;
export const waitDefaultMs = 10_000;
/** Before a node that could not be asked whether it serves a revision is asked again. */
export const servedRetryMs = 50;
/** Beyond what the asked node may take itself. */
export const servedSlackMs = 1_000;
/** Listeners named in that question; more are all of them. */
export const servedListenersMax = 50;
/** A node that does not say in time whether it could open a port is not waited for: it tells when it follows. */
export const portCheckTimeoutMs = 1_500;
export const portsCheckedMax = 256;
export const peerPollMs = 1_000;
export const peerPollTimeoutMs = 1_000;

export const bodyLimitBytes = 16 * 1024 * 1024;
export const bodyDepthMax = 32;
/** Entries of one list or map, and lists and maps in all. The largest valid document has half as many of each. */
export const bodyItemsMaxCount = 100_000;
export const bodyContainersMaxCount = 2_000_000;
/** A request is to have arrived by then. */
export const apiRequestTimeoutMs = 60_000;
/** Further ones are closed at once: whoever opens and says nothing must not use up the descriptors of the node. */
export const apiConnectionsMax = 4_096;
/** What clients are told that a connection may rest between two requests. */
export const apiKeepAliveMs = 72_000;
/** A connection on which nothing moved for so long is closed: more than clients are told, and than they may wait for an answer. */
export const apiIdleMs = apiKeepAliveMs + 1_000;
export const urlParameterMaxBytes = 300;

/** A certificate that ends soon is logged this often. */
export const expiryWarnEveryMs = 24 * 3_600_000;

/** Wrong tokens from one address within the window before it gets 429. */
export const loginFailuresMax = 20;
export const loginWindowMs = 60_000;
/** Addresses remembered for that; the oldest are forgotten first. */
export const loginAddressesMax = 10_000;

export const idempotencyKeyMaxBytes = 200;

/** Probes that start together, and the pause before more do. */
export const probeBurstCount = 128;
export const probeBurstEveryMs = 8;
/** Probes that are under way. The second half is only for pools that have few of them. */
export const probesOpenMaxCount = 16_384;
export const probesOpenPerPoolCount = 8;
export const probeJitterRatio = 0.1;
export const probeBodyMaxBytes = 65_536;
export const probeDetailMaxBytes = 120;
/** An opinion that changes after a quiet while is proposed after this long: others of the same moment go with it. */
export const observeSoonMs = 2;
/** Further ones are proposed together after this long. */
export const observeBatchMs = 25;
export const observeBatchMax = 500;
export const observeRetryMs = 1_000;

/** Weights, states and verdicts reach the proxy threads within this time after a quiet moment, at once where a caller waits for them. */
export const publishDelayMs = 2;
/** Where they keep coming they are published so often: each time wakes every proxy thread. */
export const publishEveryMs = 8;
/** How long a scrape waits for the counters of the proxy threads. */
export const collectTimeoutMs = 250;
/** No quorum for this long: local probe results override the stale verdicts. */
export const overlayAfterMs = 2_000;
/** A control thread that starts waits so long for the proxy threads to say what they follow. */
export const threadsHeardMs = 1_000;
/** The leader takes a member for dead after this long without a sign of life. */
export const livenessTimeoutMs = 3_000;
/** The same where its connection is broken, too. */
export const livenessUnlinkedMs = 1_000;
export const livenessCheckMs = 500;

export const watchClientsMax = 256;
/** Events kept for watchers that come back. */
export const watchBufferCount = 4_096;
export const watchHeartbeatMs = 15_000;

/** Things that befell the cluster, for people; what was done has the audit trail. */
export const eventsKeptCount = 1_000;
/** So many backends of a pool that go down, or come back, at once are one event. */
export const eventsSummedCount = 4;
/** Without a quorum for so long, a node lists that. */
export const quorumMissedMs = 2_000;

/** The longest wait between readiness down and closing connections. */
export const drainPropagationMaxMs = 600_000;
/** Longer YAML is converted in a thread, whose heap may have a base size plus a multiple of the text. */
export const yamlInlineMaxChars = 32_768;
export const yamlHeapBaseMb = 256;
export const yamlHeapRatio = 16;
export const yamlJobsMaxCount = 8;
/** A node that has nothing new to say of its probes says so this often; the state forgets observers after 15 s. */
export const observeHeartbeatMs = 4_000;
/** Replicated time goes on at least this often. */
export const leaderTickMs = 1_000;
export const affinityKeyBytes = 32;
/** Pins that arrive within this time are committed together; the proxy threads wait as long before. */
export const pinBatchMs = 4;
/** Applied in one go: few enough that code which is not optimised yet holds the loop for no more than some ten milliseconds. */
export const pinBatchMax = 1_024;
/** Commands with pins that are under way at the same time. */
export const pinCommandsMax = 8;
/** Pins that wait; beyond it only those are taken that are needed, up to twice as many. */
export const pinQueueMax = 32_768;
/** Without a leader, and after a command with pins failed. */
export const pinRetryMs = 100;
/** A command with pins that takes longer means that the log does not keep up. */
export const pinLagMaxMs = 500;
/** Parts of the pin table that one request clears at the same time. */
export const sessionClearsConcurrent = 16;
/** The highest feature level that this version supports. Lower levels are released and frozen: see docs/versions.md. */
export const featureLevel = 5;
/** A change that needs the next feature level waits so long for the leader to raise it, where every member speaks it. */
export const levelWaitMs = 3_000;
/** Random part of a replica id. */
export const incarnationBytes = 8;
/** How often a node whose disk is full looks whether there is space, and how much it wants before it opens its store again. */
export const spaceCheckMs = 1_000;
export const spaceToReturnBytes = 64 * 1024 * 1024;
/** How often a fenced node looks whether it can go on healing itself. */
export const healingCheckMs = 250;
/** How often, and how many times, it tells what its state looks like, until somebody has compared. */
export const inspectionSentMs = 1_000;
export const inspectionsSentCount = 5;
/** Stores of fenced replicas that stay beside the data; the oldest go first. */
export const fencedStoresKeptCount = 2;
/** Entries that a learner may lack when it gets its vote: what arrives while the change is made. */
export const promotionLagMax = 512;
/** A learner that was silent for so long gets no vote yet. */
export const promotionSilenceMs = 1_000;
export const nodeTasksMs = 500;
/** Reasons for not being ready that are told to the others. */
export const reasonsMaxCount = 10;
/** The same backend is proposed for ejection at most this often by one node. */
export const outlierRepeatMs = 1_000;
export const shareWindowMs = 60_000;
/** Proxy threads are there by then, and have hardly any traffic yet. */
export const shareFirstSampleMs = 250;
/** For requests under way when the node stops. */
export const apiCloseMs = 1_000;
export const joinRetryMs = 1_000;
/** How often a node that finds none of its cluster looks anew, and from when on and how often it says so. */
export const searchEveryMs = 1_000;
export const searchPatienceMs = 2_000;
export const searchLogEveryMs = 10_000;
/** Members that a node which they refuse asks whether it was removed. */
export const removalAskedCount = 5;
/** Before a membership change is asked for again that came upon another one. */
export const confPendingRetryMs = 20;
/** One request to another node's API. */
export const nodeCallTimeoutMs = 6_000;
/** A signed call between nodes is taken for so long, by log time: whoever copied it from the network cannot use it later. */
export const nodeCallAgeMaxMs = 60_000;
/** Another node removes this one: two proposals, one after the other. */
export const removalTimeoutMs = 2 * proposalTimeoutMs + 2_000;
export const nodeResponseMaxBytes = 4 * 1024 * 1024;
export const transferTimeoutMs = 3_000;
/** What one command carries of a document that needs several. */
export const documentStepBytes = 6 * 1024 * 1024;
/** From this many pools, backends, certificates and routes on, work on the whole configuration is announced to the other nodes. */
export const largeConfigCount = 1_000;
/** After a long command, and again for each MiB of it: the time for publishing what it changed, and for the first health checks. */
export const busyAfterApplyMs = 1_500;
/** Checks of certificates give the event loop a turn this often. */
export const certificateSliceMs = 10;
/** Largest command that the log takes. */
export const commandMaxBytes = 12 * 1024 * 1024;
/**
 * Digests are compared at every multiple of this index, and twice a second of log time, which is enough: a row that is gone by then
 * is never hashed, and of a busy cluster's history most rows are.
 */
export const digestEveryCount = 16_384;
/** The newest half minute. */
export const digestsKeptCount = 64;
/** How often writes look whether this leader still has its quorum. */
export const quorumLookMs = 5;
export const explainHeadersMax = 64;
export const watchBacklogMaxBytes = 1024 * 1024;
export const clusterIdBytes = 16;
/** Entries that recovery applies at once. */
export const recoveryBatchCount = 1_024;
/** Entries that `flotilla log` decodes at once. */
export const logReadBatchCount = 256;
/** Names that stand for backends and are looked up at the same time. */
export const lookupsConcurrentMax = 32;
/** One question to one DNS server, and how often it is asked. */
export const lookupTimeoutMs = 2_000;
export const lookupAttemptsCount = 2;
/** Hosts of SRV records whose addresses one lookup asks for, and how many at the same time. */
export const lookupTargetsMax = 1_000;
export const lookupTargetsConcurrent = 16;
/** An address is not removed before so many answers in a row lacked it. */
export const missedAnswersMin = 3;
/** Where addresses have come back after a while, others get this many times that while, up to a bound. */
export const patienceRatio = 3;
export const patienceMaxMs = 1_800_000;
/** A name that has no answer for so long is reported. */
export const nameFaultAfterMs = 10_000;

/** How often a node renews the leases of its addresses; the shortest lease lasts six times as long. */
export const renewEveryMs = 250;
/** Renewals under way at the same time: without a leader they would pile up. */
export const renewalsMax = 6;
/** The keep-alive thread sends by itself if the control thread is this late with a renewal. */
export const keepAliveLateMs = 50;
/** It stops if the control thread has been blocked for this long, which is more than the largest change takes. */
export const controlBlockedMaxMs = 10_000;
/** Keeps a datagram below the minimum MTU of IPv6. */
export const keepAliveTokensMaxCount = 48;
/** Votes and terms are proposed again after this time, until the state shows them. */
export const leaseProposalRetryMs = 250;
/** Voters give up on a holder whose renewals have been missing from a working log for this long: it follows no changes. */
export const leaseUnloggedMaxMs = 5_000;
/** With the log in a database: how long keep-alives bridge its absence, and how many nodes acknowledge them. */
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
/** It does not continue for this long after a voter has reported the lease as lost. */
export const leaseLostMs = 10_000;
export const steeringCheckMs = 250;
/** How often a node with the kernel engine looks for silent holders, and for how long it may act on what it has found. */
export const standInLookMs = 40;
export const standInValidMs = 400;
/** What one node lacks: more would not fit into its report. */
export const steeringReasonsMax = 256;
/** How often a node that stops looks whether others have its addresses, and how long neighbours take to hear of it. */
export const steeringLookMs = 10;
export const steeringHeardMs = 200;
/** For the rule by which nobody begins a connection any more, and then for those that were just begun. */
export const steeringClosingMaxMs = 600;
export const steeringBegunMs = 20;
/** An anycast address stays this long without a word from the control thread. */
export const anycastLifeMs = 2_500;
/** After its start a node takes no address for this long: an earlier process of it may still have one. */
export const steeringSettledMs = 1_300;
/** How soon, and how seldom, the leader looks whether a lease is over. */
export const leaseLookMinMs = 10;
export const leaseLookMaxMs = 250;
/** What DNS answers with is gathered again after so many times the time that it took: at most a twentieth of a thread's time. */
export const dnsRestRatio = 20;
/** How often a DNS server confirms that its state is current, and for how long it may then answer NXDOMAIN. */
export const dnsConfirmEveryMs = 1_000;
export const dnsCurrentForMs = 4_000;
/** Another node is asked for what it remembers of connections, a listener at a time: long lists take their time. */
export const recallMaxMs = 35_000;
export const recallAgainMs = 250;
/** How often it is looked whether there is an answer, or whoever is asked has died. */
export const recallLookMs = 10;
/** A node that stops waits so long for others to take its addresses. */
export const withdrawMaxMs = 2_000;
/** … and so much longer for routers and resolvers. Whoever sent the signal does not wait for ever; a drain does. */
export const withdrawWaitMaxMs = 60_000;
/** How long requests are followed, where nobody says and at most. */
export const traceDefaultSeconds = 300;
export const traceMaxSeconds = 3_600;
/** Traces that a node keeps, those that are over included, and of each the newest lines. */
export const tracesMaxCount = 5;
export const traceLinesMaxCount = 1_000;
/** Of a text in such a line: what a client sent may be long. */
export const traceTextMaxChars = 1_024;
/** Failed requests that a node keeps, the length of each text in them, and how many one response has. */
export const failuresKeptCount = 10_000;
export const failureTextMaxChars = 256;
export const failuresShownCount = 100;
export const failuresShownMaxCount = 1_000;
/** A drain waits so much longer for virtual addresses to move. */
export const addressesMoveMaxMs = 10_000;
/** Without a majority for so long beyond the longest lease, a node takes addresses that nobody holds, where it is told to. */
export const orphanAfterMs = 10_000;
/** Survivors do so in turn, so that the second finds what the first took. */
export const orphanTurnMs = 5_000;
/** Charts: one sample of the traffic every so often, of the last quarter of an hour. */
export const seriesStepMs = 5_000;
export const seriesStepsCount = 180;
/** Backends with figures of their own in a sample, those with the most traffic; the others are added up. About 45 bytes each. */
export const seriesBackendsMax = 1_000;
/** How long a sample waits for the counters of the proxy threads. */
export const seriesCollectMs = 1_000;
/** A sample is asked for only when every node has taken it. */
export const seriesLagMs = 1_500;
/** Backends of a node that may be among the cluster's first. */
export const seriesRankedMax = 100;
/** Backends that one answer shows by name: as many as can be told apart in a chart, and as many as may be asked for. */
export const seriesShownCount = 7;
export const seriesShownMax = 20;
/** How long the others are waited for. */
export const seriesAskMs = 1_500;
