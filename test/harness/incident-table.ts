/** Reads the incidents and harmless situations in the manual, and compares what a cluster has announced with them. */
import { readFileSync } from 'node:fs';
import type { Problem } from '@flotilla/shared';

type Announced = Pick<Problem, 'subject'> & { readonly code: string; readonly severity: string };

const PAGE = readFileSync(new URL('../../docs/problems.md', import.meta.url), 'utf8');
const SECTION = PAGE.slice(
  PAGE.indexOf('## Incidents and their notifications'),
  PAGE.indexOf('### What the cluster cannot notice'),
);

/** The messages of each situation, as `severity code`. */
export const INCIDENT_TABLE: ReadonlyMap<string, { readonly expected: string[]; readonly isSilent: boolean }> = new Map(
  Array.from(
    SECTION.matchAll(/^\| (.+) \| (none|at most a warning|critical|warning)(.*) \|$/gm),
    ([, name = '', severity, codes = '']) => [
      name,
      {
        expected: Array.from(codes.matchAll(/(?:(warning) )?`(.+?)`/g), ([, own = severity, code]) => `${own} ${code}`),
        isSilent: severity === 'none',
      },
    ],
  ),
);

/**
 * Returns the differences from the manual. `subjects` has a pattern for the subjects of each staged situation. Beside
 * the messages of the manual, an incident may cause warnings, but nothing else may be critical.
 */
export function differences(subjects: Readonly<Record<string, RegExp>>, announced: readonly Announced[]): string[] {
  return Object.entries(subjects).flatMap(([name, pattern]) => {
    const { expected, isSilent = false } = INCIDENT_TABLE.get(name) ?? {};
    if (expected === undefined) throw new Error(`the manual has no situation "${name}"`);
    const own = announced.filter(({ subject }) => pattern.test(subject));
    const actual = own.map(({ severity, code }) => `${severity} ${code}`);
    const isUnwanted = (text: string): boolean => isSilent || text.startsWith('critical');
    return [
      ...expected.filter((text) => !actual.includes(text)).map((text) => `${name}: lacks ${text}`),
      ...actual.filter((text) => !expected.includes(text) && isUnwanted(text)).map((text) => `${name}: has ${text}`),
    ];
  });
}
