/** Recognizes a CA whose dates exclude the present, which happens if the clock was wrong when it was created. */
import { X509Certificate } from 'node:crypto';
import type { NodeSettings } from '@flotilla/node';
import { FLOTILLA } from '../invocation.ts';

export const AUTHORITY_DATES_FIX = `If this clock is wrong, set it. Otherwise run: ${FLOTILLA} init --repair-ca`;

/** Returns null if the CA that signs the node's certificate is valid now, or if the node does not have its key. */
export function authorityDatesError({ authority }: NodeSettings): string | null {
  if (authority === null) return null;
  const { validFromDate: from, validToDate: to } = new X509Certificate(authority.certPem);
  const now = new Date();
  if (from <= now && now <= to) return null;
  return `the cluster's CA is valid from ${from.toISOString()} to ${to.toISOString()}, but this machine has ${now.toISOString()}`;
}
