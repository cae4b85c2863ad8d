/** The secrets from which proxy threads derive the keys of TLS session tickets. */

/** How long a secret encrypts the tickets of new sessions. It resumes sessions for one more period. */
export const TICKET_ROTATION_MS = 6 * 3_600_000;
export const TICKET_SECRET_BYTES = 32;

export interface TicketSecret {
  /** Random bytes in hex. */
  readonly secret: string;
  /** Wall-clock time. Log time stands still without a quorum, and would keep a secret in use forever. */
  readonly createdMs: number;
}

/** The distance counts in both directions, so that a clock that was set back cannot extend the life of a secret. */
const ageMs = (createdMs: number, nowMs: number): number => Math.abs(nowMs - createdMs);

export function isTicketSecretDue({ createdMs }: Pick<TicketSecret, 'createdMs'>, nowMs: number): boolean {
  return ageMs(createdMs, nowMs) >= TICKET_ROTATION_MS;
}

export function isTicketSecretExpired({ createdMs }: Pick<TicketSecret, 'createdMs'>, nowMs: number): boolean {
  return ageMs(createdMs, nowMs) >= 2 * TICKET_ROTATION_MS;
}
