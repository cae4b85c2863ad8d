/** The map on a narrow screen: one path from top to bottom, in which each step can be exchanged for another. */
import { type ComponentChildren, Fragment } from 'preact';
import { useRef, useState } from 'preact/hooks';
import { figure } from '../../ui/format.ts';
import { Sign } from '../../ui/labels.tsx';
import { BoxButton, type ViewProps } from './box.tsx';
import type { Box, Column } from './boxes.ts';
import { onePath } from './one-path.ts';
import { severity } from './readings.ts';

export function PathList({ details, ...view }: ViewProps & { details: ComponentChildren }) {
  const previous = useRef<ReadonlySet<string>>(new Set());
  const steps = onePath(view.model, previous.current);
  // The path is held only once the traffic has loaded, because it starts with the busiest boxes.
  const measured = steps.flatMap(({ current }) => current).filter(({ reading }) => reading.usage !== undefined);
  previous.current = new Set(measured.map(({ id }) => id));
  const [listed, setListed] = useState<Column | null>(null);
  const onClick = (box: Box): void => {
    setListed(box.type === 'part' ? null : box.column);
    view.onClick(box);
  };
  return (
    <ol class="plain-list map-path">
      {steps.map(({ column, title, current, options }) => {
        const others = options.filter((box) => !current.includes(box));
        const worst = others.toSorted((a, b) => severity(b.reading) - severity(a.reading))[0]?.reading;
        const isListed = listed === column;
        return (
          <li key={column}>
            <div class="map-step">
              <h2 class="map-heading">{title}</h2>
              {worst !== undefined && (
                <button
                  type="button"
                  class="plain"
                  aria-expanded={isListed}
                  onClick={() => setListed(isListed ? null : column)}
                >
                  {!isListed && severity(worst) > 0 && <Sign tone={worst.tone} />}
                  {isListed ? 'Show less' : `${figure(others.length)} more`}
                  <span class="visually-hidden"> {title}</span>
                </button>
              )}
            </div>
            {(isListed ? options : current).map((box) => (
              <Fragment key={box.id}>
                <BoxButton {...view} box={box} onClick={onClick} style={{ marginLeft: `${box.depth * 0.75}rem` }} />
                {box === view.model.selected && !isListed && details}
              </Fragment>
            ))}
          </li>
        );
      })}
    </ol>
  );
}
