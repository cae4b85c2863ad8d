/** Finds certificates by any text, or by a host name that they are valid for. */
import type { CertificateStatus } from '@flotilla/shared/api';

/** Returns the host in a name, address or URL, in the form that certificates use. */
function hostOf(word: string): string {
  const url = word.includes('://') ? word : `https://${word}`;
  const host = (URL.parse(url) ?? URL.parse(`https://[${word}]`))?.hostname ?? word;
  return host.replace(/^\[|[\].]$/g, '');
}

/** Returns a test for the names in a certificate. A wildcard stands for exactly one label (RFC 9525 §6.3). */
function nameMatcher(word: string): (name: string) => boolean {
  const host = hostOf(word);
  const wildcard = host.includes('.') ? host.replace(/^[^.]+/, '*') : host;
  return (name) => {
    const lower = name.toLowerCase();
    return lower.includes(word) || lower === host || lower === wildcard;
  };
}

export interface Search {
  readonly matches: (certificate: CertificateStatus) => boolean;
  /** Moves the names that match to the front, so that the table shows why a certificate was found. */
  readonly order: (names: readonly string[]) => readonly string[];
}

/** The names of a certificate, and those that ACME is about to add. */
export const allNames = ({ names, acme }: CertificateStatus): string[] => [
  ...new Set([...names, ...(acme?.domains ?? [])]),
];

function otherText({ name, chain, usedBy, owner }: CertificateStatus): string {
  const parts = [name, chain?.issuer, owner?.provider, owner?.object, ...usedBy.map((user) => user.name)];
  return parts.join(' ').toLowerCase();
}

export function searchFor(text: string): Search {
  const words = text.toLowerCase().split(/\s+/).filter(Boolean);
  const tests = words.map((word) => ({ word, isName: nameMatcher(word) }));
  const isFound = (name: string): boolean => tests.some(({ isName }) => isName(name));
  return {
    matches: (certificate) =>
      tests.every(({ word, isName }) => allNames(certificate).some(isName) || otherText(certificate).includes(word)),
    order: (names) => names.toSorted((a, b) => Number(isFound(b)) - Number(isFound(a))),
  };
}
