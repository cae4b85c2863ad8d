/**
 * The states of a request and the transitions between them. The package's README shows them as a chart.
 *
 * The request body can arrive in any state, so its end is tracked separately, as `Exchange.requestDone`.
 */

/** The order matters: only a retry or a replaced response leads back to an earlier state. */
export const STATE = {
  /** The client is identified and a route is selected. This never waits. */
  routing: 0,
  filtering: 1,
  /** The route collects the whole request body before it chooses a backend. */
  buffering: 2,
  /** The route's action decides whether to respond or to forward. */
  acting: 3,
  /** The request waits for a backend connection: in a queue, or while the connection is established. */
  connecting: 4,
  /** The backend gets the request, and has not sent a final response head. */
  forwarding: 5,
  /** A generated response passes the response filters. */
  replying: 6,
  /** The final response head is written but not flushed, so it can still be replaced. */
  responding: 7,
  /** The client has a part of the final response, so a failure can only abort it. */
  streaming: 8,
  tunneling: 9,
  /** The response is complete, and the backend still gets the request body. */
  uploading: 10,
  /** The request is logged, and later events are ignored. */
  done: 11,
} as const;

type StateName = keyof typeof STATE;
export type State = (typeof STATE)[StateName];

/** The successors of each state, with the event that leads to them. A client that leaves also ends any state. */
export const TRANSITIONS: Record<StateName, Partial<Record<StateName, string>>> = {
  routing: { filtering: 'has filters', buffering: 'route buffers', acting: 'no filters', replying: 'refused' },
  filtering: { buffering: 'route buffers', acting: 'passed', replying: 'reply or error' },
  buffering: { acting: 'body complete', replying: 'error' },
  acting: { connecting: 'backend chosen', replying: 'reply or error' },
  connecting: { forwarding: 'connection ready', connecting: 'dequeued or retry', replying: 'error' },
  forwarding: { responding: 'response head', connecting: 'retry', replying: 'error or replaced' },
  replying: { responding: 'streamed body', replying: 'error', uploading: 'request body left', done: 'sent whole' },
  responding: { streaming: 'flushed', connecting: 'retry', replying: 'error' },
  streaming: { tunneling: 'status 101', uploading: 'request body left', done: 'complete or aborted' },
  tunneling: { done: 'closed' },
  uploading: { done: 'body sent or given up' },
  done: {},
};

export const STATE_NAMES = Object.keys(STATE) as StateName[];

/** One bit for each successor. */
const SUCCESSORS = Uint16Array.from(STATE_NAMES, (from) =>
  STATE_NAMES.reduce((mask, to) => (to in TRANSITIONS[from] ? mask | (1 << STATE[to]) : mask), 1 << STATE.done),
);

export const isLegal = (from: State, to: State): boolean => ((SUCCESSORS[from] as number) & (1 << to)) !== 0;
