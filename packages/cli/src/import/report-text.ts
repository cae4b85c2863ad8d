/** Formats the result of an import for standard error. What needs action comes first. */
import { type DirectiveReport, type ImportResult, type Outcome, OUTCOMES, type Problem } from '@flotilla/importer';
import { oneLine } from '@flotilla/shared';
import { colors } from '../output/index.ts';

const DIRECTIVE_MAX_CHARS = 160;
/** These outcomes need no attention. */
const ROUTINE: readonly Outcome[] = ['not-needed', 'translated'];

const HEADINGS: Readonly<Record<Outcome, string>> = {
  'not-needed': 'Not needed',
  translated: 'Translated',
  different: 'Translated with a difference',
  unsupported: 'Unsupported',
  unsafe: 'Unsupported restrictions, whose routes are closed',
};

export function countOutcomes(findings: readonly DirectiveReport[]): Record<string, number> {
  return Object.fromEntries(OUTCOMES.map((name) => [name, findings.filter(({ outcome }) => outcome === name).length]));
}

export function needsAttention({ outcome }: DirectiveReport): boolean {
  return !ROUTINE.includes(outcome);
}

/** Returns the findings that need attention, without their general remarks. */
function specificFindings({ findings, generalRemarks }: ImportResult): DirectiveReport[] {
  return findings
    .filter(needsAttention)
    .map((finding) => ({ ...finding, messages: finding.messages.filter((text) => !generalRemarks.includes(text)) }))
    .filter(({ messages }) => messages.length > 0);
}

/** Formats the import report. Without `listed`, it omits routine and general findings, but still counts them. */
export function reportText(result: ImportResult, listed?: readonly DirectiveReport[]): string {
  const { notes, warnings, errors, findings, generalRemarks, unreadableFiles, closed, nodeSettings } = result;
  const byOutcome = Map.groupBy(listed ?? specificFindings(result), ({ outcome }) => outcome);
  const directives = (name: Outcome, paint: (text: string) => string): string =>
    section(paint(`${HEADINGS[name]}:`), findingLines(byOutcome.get(name) ?? []));
  const counts = Object.entries(countOutcomes(findings)).filter(([, count]) => count > 0);
  const summary = counts.map(([name, count]) => `${count} ${name.replace('-', ' ')}`).join(', ');
  return [
    section(colors.red('Errors in the result:'), errors.map(problemText)),
    directives('unsafe', colors.red),
    section(colors.red('Items that serve no clients:'), closed),
    directives('unsupported', colors.yellow),
    section(colors.yellow('Warnings:'), [...notes, ...warnings.map(problemText)]),
    section(colors.yellow('Files that must be readable when you apply the configuration:'), unreadableFiles),
    // Without indentation, so that the lines can be pasted.
    section(colors.yellow('Add these settings to the flotilla.yaml of each node, and restart it:'), nodeSettings, ''),
    directives('different', colors.yellow),
    directives('translated', colors.bold),
    directives('not-needed', colors.bold),
    `${findings.length} directive${findings.length === 1 ? '' : 's'}: ${summary || 'nothing to translate'}.`,
    listed === undefined && generalRemarks.length > 0
      ? `\nAdd --all to see every directive and ${generalRemarks.length} general differences from the original.`
      : '',
  ].join('');
}

function section(heading: string, lines: readonly string[], indent = '  '): string {
  return lines.length === 0 ? '' : `${heading}\n${lines.map((line) => `${indent}${oneLine(line)}\n`).join('')}\n`;
}

/** Directives with the same messages are listed together, so that each message appears once. */
function findingLines(findings: readonly DirectiveReport[]): string[] {
  const groups = Map.groupBy(findings, ({ messages }) => messages.join('\n'));
  return [...groups.values()].flatMap((group) => [
    ...new Set(
      group.map(({ directive: { file, line, text } }) => {
        const short = text.length > DIRECTIVE_MAX_CHARS ? `${text.slice(0, DIRECTIVE_MAX_CHARS)}…` : text;
        return `${file}:${line}: ${short}`;
      }),
    ),
    ...(group[0]?.messages ?? []).map((message) => `    ${message}`),
  ]);
}

function problemText({ path, message, source }: Problem): string {
  return [source ?? '', path, message].filter((part) => part !== '').join(': ');
}
