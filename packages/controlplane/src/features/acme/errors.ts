/** The errors of an ACME attempt, and what they mean for the next one. */
import type { IncomingHttpHeaders } from 'node:http';
import { RETRY_AFTER_MAX_MS } from './limits.ts';

/** RFC 8555 §6.7. */
export interface Problem {
  readonly type?: string;
  readonly detail?: string;
  /** A page on which the operator must act, for example to accept new terms of service (§7.3.3). */
  readonly instance?: string;
  readonly subproblems?: readonly Problem[];
}

interface Facts {
  /** The problem type without its prefix, such as `badNonce`, or the code of a network error. */
  readonly code?: string;
  /** The HTTP status, or 0 if there was no error response. */
  readonly status?: number;
  /** The type of the challenge, if its validation failed. */
  readonly challenge?: string;
  /** True if the same request may succeed later, so that the order is worth keeping. */
  readonly isTemporary?: boolean;
  readonly retryAfterMs?: number;
  /** How long the other certificates of the account should wait. */
  readonly pauseMs?: number;
}

export class AcmeError extends Error {
  readonly facts: Required<Facts>;

  constructor(message: string, facts: Facts = {}) {
    super(message);
    this.name = 'AcmeError';
    this.facts = { code: '', status: 0, challenge: '', isTemporary: false, retryAfterMs: 0, pauseMs: 0, ...facts };
  }
}

export const problemCode = ({ type }: Problem): string => String(type ?? '').replace('urn:ietf:params:acme:error:', '');

export function problemText(problem: Problem): string {
  const details = [problem, ...(problem.subproblems ?? [])].flatMap(({ detail }) => detail ?? []);
  if (problemCode(problem) === 'userActionRequired' && problem.instance) details.push(`see ${problem.instance}`);
  return `${details.join('; ') || 'no details'} (${problemCode(problem) || 'unknown error'})`;
}

/** Returns 0 if the header is missing or invalid. A date is compared with the server's clock, if that is known. */
export function retryAfterMs({ 'retry-after': value = '', date = '' }: IncomingHttpHeaders): number {
  const nowMs = Number.isNaN(Date.parse(date)) ? Date.now() : Date.parse(date);
  const delayMs = /^\d+$/.test(value) ? Number(value) * 1_000 : Date.parse(value) - nowMs;
  return delayMs > 0 ? Math.min(delayMs, RETRY_AFTER_MAX_MS) : 0;
}
