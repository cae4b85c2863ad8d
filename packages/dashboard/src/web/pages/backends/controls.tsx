/** The fields that change the weight and the state of a backend. Polling never overwrites what the user has entered. */
import { useEffect, useRef, useState } from 'preact/hooks';
import { showError } from '../../ui/notifications.tsx';
import { setState, setWeight } from './changes.tsx';
import type { BackendRow, PoolRow } from './rows.ts';

const STATES = ['enabled', 'draining', 'maintenance'] as const;
const WEIGHT_MAX = 1000;
/** A saved value may never show up in a poll, because it can be changed back in the meantime. */
const SAVED_SHOWN_MAX_MS = 3000;

interface Props {
  readonly row: BackendRow;
  readonly pool: PoolRow;
}

/** Returns the value to show and a function that changes it. A new value is shown until polling has caught up. */
function useChange<T>(current: T, save: (value: T) => Promise<boolean>): [T, (value: T) => Promise<void>] {
  const [change, setChange] = useState<{ readonly value: T; readonly isSaved: boolean } | null>(null);
  useEffect(() => {
    if (change?.isSaved !== true) return undefined;
    const timer = setTimeout(() => setChange(null), change.value === current ? 0 : SAVED_SHOWN_MAX_MS);
    return () => clearTimeout(timer);
  }, [change, current]);
  const shown = change?.value ?? current;
  const submit = async (value: T) => {
    if (value === shown) return;
    const submitted = { value, isSaved: false };
    setChange(submitted);
    const result = (await save(value)) ? { value, isSaved: true } : null;
    setChange((latest) => (latest === submitted ? result : latest));
  };
  return [shown, submit];
}

/** Enter or leaving the field saves the weight, and Escape discards it. */
export function WeightField({ row, pool }: Props) {
  const [weight, submit] = useChange(row.weight, (value) => setWeight(row, pool, value));
  const [draft, setDraft] = useState<string | null>(null);
  const field = useRef<HTMLInputElement>(null);
  const finish = () => {
    setDraft(null);
    if (draft === null) return;
    if (field.current?.validity.valid === true) return void submit(Number(draft));
    showError(new Error(`The weight of ${row.fullName} was not changed. Enter an integer from 0 to ${WEIGHT_MAX}`));
  };
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.key === 'Escape') setDraft(null);
    if (event.key !== 'Enter') return;
    // The key would otherwise also press a button of the confirmation.
    event.preventDefault();
    if (field.current?.reportValidity() === true) finish();
  };
  // The field also loses the focus if its row moves or is removed, or if the user switches to another window. None of
  // these may save half a number.
  const onBlur = () =>
    queueMicrotask(() => {
      if (field.current?.isConnected === true && document.activeElement !== field.current) finish();
    });
  return (
    <input
      ref={field}
      type="number"
      required
      min={0}
      max={WEIGHT_MAX}
      aria-label={`Weight of ${row.fullName}`}
      value={draft ?? `${weight}`}
      onInput={({ currentTarget }) => setDraft(currentTarget.value)}
      onKeyDown={onKeyDown}
      onBlur={onBlur}
    />
  );
}

export function StateField({ row, pool }: Props) {
  const [state, submit] = useChange(row.state, (value) => setState(row, pool, value));
  return (
    <select
      aria-label={`State of ${row.fullName}`}
      value={state}
      onChange={({ currentTarget }) => void submit(STATES[currentTarget.selectedIndex] ?? state)}
    >
      {STATES.map((value) => (
        <option value={value}>{value}</option>
      ))}
    </select>
  );
}
