/** The audit trail, the event list, and the server-sent events of `GET /v1/watch`. */
import Type, { type Static } from 'typebox';
import { oneOf } from '../schema/index.ts';
import { verdict } from './backends.ts';
import { drainFields, healed } from './cluster.ts';
import { boolean, integer, logTime, nullable, object, optional, string, strings } from './fields.ts';
import { bgpSessionFields } from './steering.ts';

export const EVENT_KINDS = [
  'backend',
  'config',
  'discovery',
  'drain',
  'leader',
  'node',
  'quorum',
  'session',
  'steering',
] as const;

const journalFields = {
  index: integer('Log index.'),
  timeMs: logTime('Time of the event.'),
  target: string(),
  summary: string(),
  author: string('Empty if the cluster acted on its own.'),
  source: string('Address of the client.'),
};

export const AuditEntrySchema = object({
  ...journalFields,
  action: string('For example `config.replace`.'),
  revision: integer('Revision of the configuration afterwards.'),
});

export const ClusterEventSchema = object({
  ...journalFields,
  kind: oneOf(EVENT_KINDS),
  revision: nullable(integer(), 'The new revision, if the event changed the configuration.'),
  previousRevision: nullable(integer()),
});

const timeMs = optional(logTime('Time of the change.'));
const membershipChange = { added: strings(), removed: strings() };

/** The `data` of each server-sent event, by its `event` name. */
export const WATCH_EVENTS = {
  config: object({ revision: integer(), author: string(), action: string(), summary: string(), timeMs }),
  discovery: object({ pool: string(), ...membershipChange, timeMs }),
  verdict: object({ pool: string(), backend: string(), from: verdict, verdict, reason: string(), timeMs }),
  member: Type.Union([
    object({ id: string(), alive: boolean(), ready: boolean(), reasons: strings(), healed, timeMs }),
    object({ id: string(), removed: Type.Literal(true), timeMs }),
  ]),
  leader: object({ id: nullable(string()), term: integer(), timeMs }),
  drain: Type.Union([object({ ...drainFields, timeMs }), object({ id: string(), phase: Type.Null(), timeMs })]),
  session: object({ pool: string(), key: string(), backend: Type.Null(), timeMs }),
  steering: object({ name: string(), address: string(), holder: nullable(string()), timeMs }),
  bgp: object({ node: string(), ...bgpSessionFields, timeMs }),
  dns: object({ names: strings(), ...membershipChange, timeMs }),
} as const;

export type AuditEntry = Static<typeof AuditEntrySchema>;
export type ClusterEvent = Static<typeof ClusterEventSchema>;
export type WatchEventType = keyof typeof WATCH_EVENTS;

/** An event of the watch stream, discriminated by `type`. */
export type WatchChange = {
  [T in WatchEventType]: { readonly type: T; readonly data: Static<(typeof WATCH_EVENTS)[T]> };
}[WatchEventType];
