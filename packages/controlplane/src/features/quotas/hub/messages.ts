/** The messages between a hub and the other nodes. Unknown fields are allowed, so that later versions can add some. */
import Type, { type Static } from 'typebox';

const numbers = Type.String();
/** The next cell of the hub's table to copy, or -1 for none. */
const copyFrom = Type.Integer({ minimum: -1 });

const UpdateSchema = Type.Object({
  /** `session` and `stampMs` repeat the last reply, so that the hub can reject a report that was delayed. */
  session: Type.String(),
  stampMs: Type.Number(),
  /** The requests admitted since the previous report, each of which takes `cost` tokens. */
  usage: numbers,
  cost: Type.Number({ minimum: 1 }),
  /** Recently admitted requests, with exponential decay. The sender counts them, so that its weight outlasts a hub. */
  requests: Type.Number({ minimum: 0 }),
  weight: Type.Number({ minimum: 0 }),
  /** A part of the sender's table. `isCopied` is true from the last part on. */
  copy: numbers,
  isCopied: Type.Boolean(),
  hasHistory: Type.Boolean(),
  copyFrom,
  /** Always empty. The previous release requires the field. */
  claims: Type.Optional(numbers),
  isUrgent: Type.Boolean(),
});
export type Update = Static<typeof UpdateSchema>;

/** A report without an update checks whether the receiver is a hub. From the receiver's hub, it requests a report. */
export const HubReportSchema = Type.Object({ from: Type.String(), update: Type.Optional(UpdateSchema) });
export type HubReport = Static<typeof HubReportSchema>;

export interface Grant {
  /** The members that do not report to this hub. */
  readonly absent: readonly string[];
  readonly groupCount: number;
  readonly weight: number;
  /** The hub's buckets for the reported keys, the recently changed keys and the requested part of its table. */
  readonly buckets: string;
  readonly copyFrom: number;
  /** Always empty. The previous release requires the field. */
  readonly caps?: '';
  /** The minimum interval between urgent reports. */
  readonly urgentMs: number;
  /** The buckets include all that the other nodes had admitted this long ago. */
  readonly lagMs: number;
}

export interface HubReply {
  /** Empty if the node is not a hub. */
  readonly session: string;
  readonly stampMs: number;
  /** Absent unless the hub has accepted an update. */
  readonly grant?: Grant;
}

export function isHubReply(value: unknown): value is HubReply {
  const { session, stampMs, grant } = (value ?? {}) as Partial<Record<keyof HubReply, unknown>>;
  return typeof session === 'string' && Number.isFinite(stampMs) && (grant === undefined || isGrant(grant));
}

function isGrant(value: unknown): boolean {
  const grant = (value ?? {}) as Partial<Record<keyof Grant, unknown>>;
  const hasNumbers = [grant.groupCount, grant.weight, grant.copyFrom, grant.urgentMs, grant.lagMs].every(
    Number.isFinite,
  );
  return hasNumbers && Array.isArray(grant.absent) && typeof grant.buckets === 'string';
}
