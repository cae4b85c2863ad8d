/** Every tuned constant of adaptive pools. `README.md` in this folder defines the terms. */

// ---- request classes ----

/** A response within this time has not waited for a worker, and may not have needed one. */
export const QUICK_MS = 50;
/** A class that usually takes longer than this may be one of long polls. */
export const LONG_MS = 5_000;
/** A request is late after this many times the usual latency of its class, plus the margin, and prompt within half of that. */
export const LATE_RATIO = 3;
export const LATE_MARGIN_MS = 250;
/** The usual latency is the mean of this many first responses. Afterwards, it follows changes within about this time. */
export const LEARNING_COUNT = 16;
export const USUAL_PERIOD_MS = 300_000;
/** A busy class is sampled, and its quick requests are charged, at most this often. */
export const SAMPLE_PAUSE_MS = 10;
/** The weight of one sample in a moving average. */
export const SMOOTHING_RATIO = 0.25;
/** A backlog, a stall or a client's timeout is remembered for this long. */
export const MEMORY_MS = 5_000;

// ---- avoidance ----

/** A late request counts against its backend or its class only after this time. A shorter one may be a mere pause. */
export const BAD_AFTER_MS = 1_000;
/** A backend is worse than its peers if it has this many bad attempts, and this many times their share of those. */
export const BAD_MIN_COUNT = 3;
export const WORSE_RATIO = 2;
/** The comparison is so strict that equal backends cause one false alarm in this time. */
export const FALSE_ALARM_MS = 600_000;
/** The pause between two trials is as long as the avoidance has lasted, within these bounds. */
export const TRIAL_PAUSE_MIN_MS = 5_000;
export const TRIAL_PAUSE_MAX_MS = 30_000;
/** This many last attempts show how a backend does now. If all of them are good, its avoidance ends. */
export const RECENT_COUNT = 8;
/** For this long after its start, a backend may be slow as long as its clients wait. */
export const WARM_UP_MS = 60_000;

// ---- the queue ----

/** The usage is the work within about the first time, and the normal usage that within the second. */
export const USAGE_PERIOD_MS = 2_000;
export const NORMAL_PERIOD_MS = 60_000;
/** A sudden multiple of the usage becomes normal only if it has lasted this long without a backlog. */
export const LASTING_MS = 15_000;
/** A backlog begins only above this multiple of the normal usage, and limits never take the usage below the second. */
export const SURGE_RATIO = 1.5;
export const FLOOR_RATIO = 0.8;
/** The factor by which one response can raise a limit. */
export const GROWTH_RATIO = 2;
/** A flow is heavy if its share of the usage is above this many times its normal share, plus the margin. */
export const HEAVY_RATIO = 3;
export const HEAVY_MARGIN_RATIO = 0.04;
/** A client is known for this long after a response. */
export const KNOWN_MS = 1_800_000;
/** A request that has outlasted this many times the timeout of other clients evidently has a longer one. */
export const PATIENT_RATIO = 1.5;
/** A client that sends FIN only this long after its request has left. One that merely half-closes does so at once. */
export const DEPARTED_AFTER_MS = 500;
/** With `reserveWorkers`: the first and longest pause between two requests of a class that hangs. */
export const HANGING_PAUSE_MS = 10_000;
