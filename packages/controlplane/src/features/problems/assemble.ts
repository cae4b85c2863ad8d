/** Turns findings into problems, and merges those of the state and of all nodes into one list. Pure. */
import {
  type ApiResponse,
  compareProblems,
  isAboutTraffic,
  oneLine,
  type Problem,
  PROBLEM_SEVERITIES,
  problemId,
} from '@flotilla/shared';
import type { Finding } from '../../node/finding.ts';
import { DEFAULTS } from './defaults.ts';

/** A summary can quote a long error of a backend, a certificate authority or a provider. */
const SUMMARY_MAX_CHARS = 500;
const NAMED_NODES_MAX_COUNT = 4;
/** The subject of these codes is a pool, or one of its backends. */
const OF_POOL = /^(pool|backend|discovery)-/;

/** The problems that one node finds. */
export type NodeReport = ApiResponse<'GET /v1/problems/own'>;
/** A problem whose cause has not been looked up yet. */
export type Candidate = NodeReport['items'][number];

export interface Times {
  readonly nowMs: number;
  /** What to add to a log time to get the time on this node's clock. */
  readonly logOffsetMs: number;
}

/** Remembers since when each finding has been reported without interruption. */
export class Onsets {
  #firstMs = new Map<string, number>();

  /** `findings` must be all current ones. */
  complete(findings: readonly Finding[], { nowMs, logOffsetMs }: Times): Candidate[] {
    const previous = this.#firstMs;
    this.#firstMs = new Map();
    return findings.map((finding) => {
      const { code, subject, sinceLogMs, graceMs = 0, causeIds = [], seenOn, awaits } = finding;
      const id = problemId(code, subject);
      const firstMs = this.#firstMs.getOrInsert(id, previous.get(id) ?? nowMs);
      const sinceMs = finding.sinceMs ?? (sinceLogMs === undefined ? firstMs : sinceLogMs + logOffsetMs);
      const { severity, effect, next } = { ...DEFAULTS[code], ...finding };
      return {
        id,
        code,
        severity: graceMs > 0 && nowMs - sinceMs < graceMs ? 'planned' : severity,
        subject,
        since: new Date(sinceMs).toISOString(),
        summary: sentence(finding.summary),
        effect,
        next,
        causeId: null,
        causeIds,
        ...(seenOn && { seenOn }),
        ...(awaits && { awaits }),
      };
    });
  }
}

function sentence(text: string): string {
  const line = oneLine(text.length > SUMMARY_MAX_CHARS ? `${text.slice(0, SUMMARY_MAX_CHARS)}…` : text);
  // The first word may be a name, such as that of a node, whose case matters.
  const capitalized = /^[a-z]+:? /.test(line) ? line.charAt(0).toUpperCase() + line.slice(1) : line;
  return /[.…]$/.test(capitalized) ? capitalized : `${capitalized}.`;
}

export interface Sources {
  /** What every node can find by itself. */
  readonly common: readonly Candidate[];
  /** What each node has reported, by its name. */
  readonly byNode: ReadonlyMap<string, readonly Candidate[]>;
  readonly memberCount: number;
  readonly hasQuorum: boolean;
  /** The setting `mutedProblems`. Problems with one of these codes or ids get the severity `planned`. */
  readonly muted?: readonly string[] | undefined;
  /** True if the app of this site has muted its alerts. */
  readonly isMutedSite?: (site: string) => boolean;
  /** Returns the sites that use a pool. Its problems are muted if all of these are. */
  readonly sitesOf?: (pool: string) => readonly string[];
}

/** Returns one problem for each id, the worst first. */
export function mergeProblems(sources: Sources): Problem[] {
  const { common, byNode, memberCount, hasQuorum } = sources;
  const merged = new Map<string, Candidate>();
  const reports = [...byNode].sort(([a], [b]) => (a < b ? -1 : 1));
  const reported = reports.flatMap(([node, items]) => items.map((item) => ({ node, item })));
  for (const [id, group] of Map.groupBy(reported, ({ item }) => item.id)) {
    const worst = group.map(({ item }) => item).reduce((a, b) => (isWorse(b, a) ? b : a));
    const since = group.reduce((earliest, { item }) => (item.since < earliest ? item.since : earliest), worst.since);
    const nodes = [...new Set(group.flatMap(({ node, item }) => item.seenOn ?? node))];
    const summary = memberCount > 1 ? withNodes(worst, nodes) : worst.summary;
    merged.set(id, { ...worst, since, summary, causeIds: group.flatMap(({ item }) => item.causeIds) });
  }
  for (const item of common) {
    const other = merged.get(item.id);
    merged.set(item.id, other !== undefined && isWorse(other, item) ? other : item);
  }
  for (const [id, item] of merged)
    if (isMuted(item, sources)) merged.set(id, { ...item, severity: 'planned', summary: `Muted: ${item.summary}` });
  const causeOf = ({ causeIds }: Candidate): string | null =>
    causeIds.find((id) => (merged.get(id)?.severity ?? 'planned') !== 'planned') ?? null;
  return Array.from(merged.values(), (item) => {
    const { causeIds: _causeIds, seenOn: _seenOn, ...problem } = item;
    return { ...problem, next: hasQuorum ? problem.next : withoutQuorum(problem.next), causeId: causeOf(item) };
  }).sort(compareProblems);
}

function isMuted({ id, code, subject }: Candidate, { muted = [], isMutedSite, sitesOf }: Sources): boolean {
  if (muted.includes(id) || muted.includes(code)) return true;
  if (isAboutTraffic(code) || code === 'probe-failing') return isMutedSite?.(subject) === true;
  const sites = (OF_POOL.test(code) && sitesOf?.(subject.split('/')[0] ?? '')) || [];
  const isSiteMuted = (site: string): boolean =>
    muted.includes(problemId('site-failing', site)) || isMutedSite?.(site) === true;
  return sites.length > 0 && sites.every(isSiteMuted);
}

const isWorse = (a: Problem, b: Problem): boolean =>
  PROBLEM_SEVERITIES.indexOf(a.severity) < PROBLEM_SEVERITIES.indexOf(b.severity);

function withNodes({ subject, summary }: Problem, nodes: readonly string[]): string {
  if (nodes.every((node) => node === subject)) return summary;
  const names = nodes.length > NAMED_NODES_MAX_COUNT ? `${nodes.length} nodes` : nodes.join(', ');
  return `${summary.replace(/\.$/, '')} (seen on ${names}).`;
}

/** Replaces a command that fails without a quorum. */
function withoutQuorum(command: string): string {
  if (/^flotilla (health|members|steering|providers list)$/.test(command)) return `${command} --local`;
  return /^flotilla (doctor$|status$|sites$|top\b|failures\b)/.test(command) ? command : 'flotilla doctor';
}
