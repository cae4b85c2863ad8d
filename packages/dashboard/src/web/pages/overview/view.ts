/** What the charts, the legend and the table of the overview share. */
import type { Span } from './history.ts';
import type { MarkedEvent } from './marks.ts';
import type { Group, StyledLines } from './plots.ts';

export interface View {
  readonly span: Span;
  readonly lines: StyledLines;
  /** The group whose lines replace the total. */
  readonly split: Group | null;
  readonly events: readonly MarkedEvent[];
  /** The time whose values are shown: that of the cursor, or of the last sample. */
  readonly timeMs: number;
  readonly hasCursor: boolean;
  /** Moves the cursor of all charts. Null hides it. */
  readonly point: (timeMs: number | null) => void;
  /** The key of the line that is emphasized in the legend. */
  readonly highlighted: string | null;
  readonly highlight: (key: string | null) => void;
}
