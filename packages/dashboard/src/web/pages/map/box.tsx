/** One box of the map. Its size does not depend on its text, so that new figures move nothing. */
import type { CSSProperties } from 'preact';
import { Swatch } from '../../cluster/colors.tsx';
import { percent, rate } from '../../ui/format.ts';
import { Owner, ownerName, Sign } from '../../ui/labels.tsx';
import { type Box, filtersOf } from './boxes.ts';
import type { Model } from './model.ts';
import { errorRatio, severity } from './readings.ts';
import type { Marks } from './trace.ts';

const FILTER_LINES_COUNT = 2;
const TONE_WORDS = { good: '', quiet: '', warn: 'impaired', bad: 'failing' };

/** What both layouts of the map need. */
export interface ViewProps {
  readonly model: Model;
  readonly marks: Marks | null;
  readonly onClick: (box: Box) => void;
}

interface BoxProps extends ViewProps {
  readonly box: Box;
  readonly style?: CSSProperties;
  readonly tabIndex?: number;
}

function Filters({ box, marks }: Pick<BoxProps, 'box' | 'marks'>) {
  const names = box.parts.flatMap(filtersOf);
  const skipped = marks?.routeId === box.parent?.id ? marks?.skippedFilters : undefined;
  const { requests = 0, filtered = 0 } = box.reading.usage ?? {};
  const shown = names.length > FILTER_LINES_COUNT ? names.slice(0, FILTER_LINES_COUNT - 1) : names;
  return (
    <>
      <span class="visually-hidden">Filters of {box.parent?.title}: </span>
      {shown.map((name, at) => (skipped?.has(at) === true ? <s>{name} </s> : <span>{name} </span>))}
      {shown.length < names.length && <span class="quiet">{names.length - shown.length} more</span>}
      {filtered > 0 ? (
        <span class="warn num">{percent(filtered / Math.max(requests, filtered))} stopped</span>
      ) : (
        <span class="quiet num">{rate(requests)}</span>
      )}
    </>
  );
}

function Lines({ box, marks }: Pick<BoxProps, 'box' | 'marks'>) {
  const { column, type, title, note, reading } = box;
  const { tone, status, usage } = reading;
  const part = type === 'part' ? box.parts[0] : undefined;
  const subject = part?.subject;
  const hasProblem = severity(reading) > 0;
  // An address has the traffic of its listener, whose errors are not its own.
  const ratio = column === 'address' ? 0 : errorRatio(usage);
  const errors = ratio > 0 && (
    <span class="map-figure bad" title="Failed requests">
      {percent(ratio)}
      <span aria-hidden="true"> ✕</span>
      <span class="visually-hidden"> errors </span>
    </span>
  );
  // A backend names its owner only if that is not the owner of its pool.
  const hasOwner = subject?.kind === 'backend' ? subject.backend.owner !== undefined : column !== 'address';
  const owner = part !== undefined && hasOwner && <Owner owner={part.owner} />;
  const state = (
    <bdi class={hasProblem && reading.hasOnlyErrors !== true ? `map-text ${tone}` : 'map-text'}>{status} </bdi>
  );
  const traffic = usage !== undefined && (
    <span class={usage.requests === 0 ? 'map-figure quiet' : 'map-figure map-rate'}>{rate(usage.requests)} </span>
  );
  const mark = marks?.backends.get(box.id);
  const isTall = column !== 'route' && column !== 'backend';
  const isUsual = status === 'up' || status === 'unknown';
  const showsStatus = status !== '' && (column === 'route' ? hasProblem : !isUsual || note === '');
  return (
    <>
      <span class="row map-line">
        <Sign tone={tone} />
        <span class="visually-hidden">{`${TONE_WORDS[tone]} ${type === 'part' ? column : ''} `}</span>
        <bdi class="map-text map-title">
          {type === 'group' && <span aria-hidden="true">{box.isOpen ? '▾ ' : '▸ '}</span>}
          {title}{' '}
        </bdi>
        {isTall ? column !== 'address' && errors : traffic}
      </span>
      <span class="row map-line map-second">
        {subject?.kind === 'backend' && <Swatch pool={subject.pool.name} backend={subject.backend.id} />}
        {type === 'group' && showsStatus && <span class="map-figure">{note}, </span>}
        {!isTall && showsStatus ? state : <bdi class="map-text">{note} </bdi>}
        {!isTall && errors}
        {mark !== undefined && <span class="map-mark">{mark} </span>}
        {owner}
      </span>
      {isTall && (
        <span class="row map-line map-second">
          {state}
          {traffic}
        </span>
      )}
    </>
  );
}

export function BoxButton({ box, model: { selected, lit }, marks, onClick, style, tabIndex }: BoxProps) {
  const [part] = box.parts;
  const { column, type, reading } = box;
  const classes = [
    `map-box map-${column} map-${type}`,
    column !== 'filters' && severity(reading) > 0 && `map-${reading.tone}`,
    column === 'pool' && part?.inputs.length === 0 && 'map-unused',
    lit !== null && (lit.has(box) ? 'map-lit' : 'map-dim'),
  ];
  const source = type === 'part' && part?.owner !== undefined && `${ownerName(part.owner)}: ${part.owner.object}`;
  const tooltip = column === 'filters' ? [box.title] : [box.title, box.note, reading.status, source];
  return (
    <button
      type="button"
      class={classes.filter(Boolean).join(' ')}
      data-id={box.id}
      title={tooltip.filter(Boolean).join('\n')}
      aria-pressed={type === 'part' ? part?.id === selected?.id : undefined}
      aria-expanded={type === 'group' ? box.isOpen : undefined}
      style={style}
      tabIndex={tabIndex}
      onClick={() => onClick(box)}
    >
      {column === 'filters' ? <Filters box={box} marks={marks} /> : <Lines box={box} marks={marks} />}
    </button>
  );
}
