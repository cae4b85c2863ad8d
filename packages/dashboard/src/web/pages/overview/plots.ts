/** Defines the charts, and selects the lines that each of them draws. */
import { withBackendNames } from '../../cluster/backend-names.ts';
import { figure, latency, percent } from '../../ui/format.ts';
import { type Figure, type Line, OTHERS, type Values } from './history.ts';

export type Group = 'nodes' | 'backends';

export interface Plot {
  /** The name in the URL while the chart is enlarged. */
  readonly id: string;
  readonly title: string;
  readonly figure: Figure;
  /** Set if the chart always stacks the lines of this group. */
  readonly stacks?: Group;
}

export const PLOTS: readonly Plot[] = [
  { id: 'requests', title: 'Requests per second', figure: 'requests' },
  { id: 'errors', title: 'Errors per second', figure: 'errors' },
  { id: 'latency', title: 'Latency', figure: 'p99Ms' },
  { id: 'connections', title: 'Connections', figure: 'connections' },
  { id: 'nodes', title: 'Share of nodes', figure: 'share', stacks: 'nodes' },
  { id: 'backends', title: 'Share of backends', figure: 'share', stacks: 'backends' },
];

export const FIGURES: Readonly<Record<Figure, { title: string; format: (value: number) => string }>> = {
  requests: { title: 'Requests/s', format: figure },
  errors: { title: 'Errors/s', format: figure },
  p50Ms: { title: 'p50', format: latency },
  p99Ms: { title: 'p99', format: latency },
  connections: { title: 'Connections', format: figure },
  share: { title: 'Share', format: percent },
};

export const valueText = (name: Figure, value: number | null): string =>
  value === null ? '–' : FIGURES[name].format(value);

export interface Style {
  /** A CSS color. */
  readonly color: string;
  /** How many earlier lines of the chart have the same color. Above 0, lines are dashed and areas are striped. */
  readonly repeat: number;
}

export interface StyledLine extends Line, Style {
  readonly label: string;
  /** Null for sums, which cannot be selected. */
  readonly group: Group | null;
}

export type StyledLines = Readonly<Record<Group, readonly StyledLine[]>> & { readonly total: StyledLine };

export interface Trace extends Style {
  readonly key: string;
  readonly label: string;
  readonly values: Values;
}

const NEUTRAL = 'light-dark(#8b95a1, #7b8794)';

/** Adds colors. In a large cluster, two lines can have the same one, which then differ by pattern. */
export function styled(lines: readonly Line[], group: Group, colorOf: (key: string) => string): StyledLine[] {
  const colors = lines.map(({ key }) => (key === OTHERS ? NEUTRAL : colorOf(key)));
  return lines.map((line, index) => {
    const color = colors[index] ?? NEUTRAL;
    const repeat = colors.slice(0, index).filter((other) => other === color).length;
    const isSum = line.key === OTHERS;
    return {
      ...line,
      color,
      repeat,
      label: isSum ? `other ${group}` : withBackendNames(line.key),
      group: isSum ? null : group,
    };
  });
}

/** Returns the lines of a chart. `split` replaces the total with the lines of a group. */
export function tracesOf(plot: Plot, lines: StyledLines, split: Group | null): Trace[] {
  const trace = (line: StyledLine): Trace => ({ ...line, values: line[plot.figure] });
  if (plot.stacks !== undefined) return lines[plot.stacks].map(trace);
  // The sum of the remaining lines would dwarf the individual ones.
  if (split !== null) return lines[split].filter(({ key }) => key !== OTHERS).map(trace);
  const total = trace(lines.total);
  if (plot.figure === 'errors') return [{ ...total, color: 'var(--bad)' }];
  if (plot.figure !== 'p99Ms') return [total];
  return [
    { ...total, label: 'p50', color: NEUTRAL, values: lines.total.p50Ms },
    { ...total, label: 'p99' },
  ];
}
