/** Shows a configuration diff with its warnings and its impact on listeners, backends and hash keys. */
import type { ConfigDiff, ConfigImpact, DryRunResponse } from '@flotilla/shared/api';
import type { ComponentChildren } from 'preact';
import { useEffect, useMemo, useState } from 'preact/hooks';
import { usePoll } from '../api/poll.ts';
import { readSchema } from '../api/schema.ts';
import { abbreviated, figure, percent } from '../ui/format.ts';
import { Sign } from '../ui/labels.tsx';
import { LoadState } from '../ui/page.tsx';
import { type Namer, namerOf, withBackendLabels } from './backend-labels.ts';
import { describeCertificate } from './describe-certificate.ts';
import type { Field, Value } from './fields.ts';
import { type Line, linesOf } from './lines.ts';

const LINES_STEP_COUNT = 100;
const FIELDS_FIRST_COUNT = 12;
const WARNINGS_FIRST_COUNT = 5;
const VALUE_MAX_CHARS = 400;
const SIGNS = { added: '+', removed: '−', changed: '~', moved: '↕' } as const;

/** Returns the warnings of a dry run, after its effects on apps. Those that need a decision come first. */
export const warningsOf = ({ warnings, affectedApps = [] }: DryRunResponse): DryRunResponse['warnings'] => [
  ...affectedApps
    .toSorted((a, b) => Number(b.needsDecision) - Number(a.needsDecision))
    .map(({ name, effects }) => ({ path: `app ${name}`, message: effects.join('; ') })),
  ...warnings,
];

function Certificate({ pem }: { pem: string }) {
  const [described, setDescribed] = useState({ pem: '', text: '' });
  useEffect(() => {
    let isCurrent = true;
    void describeCertificate(pem).then((text) => isCurrent && setDescribed({ pem, text }));
    return () => {
      isCurrent = false;
    };
  }, [pem]);
  return described.pem === pem ? <bdi>{described.text}</bdi> : <span class="loading">certificate …</span>;
}

function Text({ value }: { value: Value }) {
  const [isOpen, setOpen] = useState(false);
  if (typeof value !== 'string') return <Certificate pem={value.pem} />;
  if (value.length <= VALUE_MAX_CHARS) return <bdi>{value}</bdi>;
  return (
    <>
      <bdi>{isOpen ? value : `${value.slice(0, VALUE_MAX_CHARS)} …`}</bdi>{' '}
      <button type="button" class="plain" onClick={() => setOpen(!isOpen)}>
        {isOpen ? 'Show less' : `Show all ${figure(value.length)} characters`}
      </button>
    </>
  );
}

interface ListProps<T> {
  readonly name: string;
  readonly items: readonly T[];
  readonly firstCount: number;
  readonly render: (item: T) => ComponentChildren;
}

/** A list that grows on request, because a diff can have tens of thousands of lines. */
function GrowingList<T>({ name, items, firstCount, render }: ListProps<T>) {
  const [shownCount, setShownCount] = useState(firstCount);
  if (items.length === 0) return null;
  const hiddenCount = items.length - shownCount;
  return (
    <>
      <ul class={`plain-list diff-${name}`}>{items.slice(0, shownCount).map(render)}</ul>
      {hiddenCount > 0 && (
        <button type="button" class="plain" onClick={() => setShownCount(shownCount + LINES_STEP_COUNT)}>
          Show more {name} ({figure(hiddenCount)} left)
        </button>
      )}
    </>
  );
}

const fieldItem = ({ path, value }: Field) => (
  <li>
    <span class="quiet">{path}:</span> <Text value={value} />
  </li>
);

const isLong = (value: Value | undefined): boolean => typeof value === 'object' || (value ?? '').length > 40;

function lineItem({ kind, path, before, after, fields = [], note = '' }: Line) {
  return (
    <li class={`diff-${kind}`}>
      <span class="diff-sign" role="img" aria-label={kind} title={kind}>
        {SIGNS[kind]}
      </span>
      <div class={isLong(before) || isLong(after) ? 'diff-stacked' : ''}>
        <strong>{path}</strong>{' '}
        {before !== undefined && (
          <del>
            <Text value={before} />
          </del>
        )}
        {before !== undefined && after !== undefined && <span class="diff-arrow"> → </span>}
        {after !== undefined && (
          <ins>
            <Text value={after} />
          </ins>
        )}{' '}
        {note !== '' && <bdi class="quiet">({note})</bdi>}
        <GrowingList name="fields" items={fields} firstCount={FIELDS_FIRST_COUNT} render={fieldItem} />
      </div>
    </li>
  );
}

function impactLines(impact: ConfigImpact, name: Namer): string[] {
  const lists = [
    [impact.listenersOpened, 'Listeners opened'],
    [impact.listenersClosed, 'Listeners closed, including their connections'],
    [impact.listenersRebound, 'Listeners rebound'],
    [impact.backendsAdded.map(name), 'Backends added'],
    [impact.backendsRemoved.map(name), 'Backends removed (open requests will finish)'],
  ] as const;
  return [
    ...lists.filter(([names]) => names.length > 0).map(([names, label]) => `${label}: ${abbreviated(names)}.`),
    ...impact.keysMoved.map(({ pool, ratio }) => `Pool ${pool}: ${percent(ratio)} of the keys move to other backends.`),
  ];
}

const warningItem = ({ path, message }: DryRunResponse['warnings'][number]) => (
  <li class="warn">
    <Sign tone="warn" />
    <bdi>{`${path}: ${message}`}</bdi>
  </li>
);

export function DiffView({ diff, warnings = [] }: { diff: ConfigDiff; warnings?: DryRunResponse['warnings'] }) {
  const { data, error } = usePoll('GET /v1/config/schema', { everyMs: Infinity });
  const schema = useMemo(() => readSchema(data ?? {}), [data]);
  const name = useMemo(() => namerOf(diff.changes), [diff]);
  const lines = useMemo(
    () => linesOf(diff.changes, schema).map((line) => withBackendLabels(line, name)),
    [diff, schema],
  );
  // If the schema cannot be loaded, the diff includes default values.
  if (data === undefined && error === null) return <LoadState data={data} error={error} />;
  return (
    <div class="diff">
      <GrowingList name="warnings" items={warnings} firstCount={WARNINGS_FIRST_COUNT} render={warningItem} />
      {impactLines(diff.impact, name).map((line) => (
        <p>{line}</p>
      ))}
      <GrowingList name="changes" items={lines} firstCount={LINES_STEP_COUNT} render={lineItem} />
      {lines.length === 0 && <p class="hint">No changes.</p>}
    </div>
  );
}
