/** The fields with which a change gets a guard. */
import { useState } from 'preact/hooks';

const SECOND_MS = 1000;
const MINUTE_MS = 60_000;
const WATCH_PRESET_MS = 60_000;

interface TimeProps {
  readonly label: string;
  readonly name: string;
  readonly unit: string;
  readonly preset: number;
  readonly max: number;
  readonly isPresetOn: boolean;
}

function OptionalTime({ label, name, unit, preset, max, isPresetOn }: TimeProps) {
  const [isOn, setOn] = useState(isPresetOn);
  const [value, setValue] = useState(String(preset));
  return (
    <div class="bar">
      <label class="check">
        <input type="checkbox" checked={isOn} onChange={() => setOn(!isOn)} />
        {label}
      </label>
      <label class="check">
        <input
          type="number"
          name={name}
          min={1}
          max={max}
          step="any"
          required
          disabled={!isOn}
          value={value}
          onInput={({ currentTarget }) => setValue(currentTarget.value)}
        />
        {unit}
      </label>
    </div>
  );
}

export const GuardFields = ({ defaultWatchMs }: { defaultWatchMs: number | null }) => (
  <fieldset class="config-guard">
    <legend>Guard</legend>
    <OptionalTime
      label="Undo if it does harm within"
      name="watch"
      unit="seconds"
      preset={(defaultWatchMs ?? WATCH_PRESET_MS) / SECOND_MS}
      max={3600}
      isPresetOn={defaultWatchMs !== null}
    />
    <OptionalTime
      label="Undo unless confirmed within"
      name="confirm"
      unit="minutes"
      preset={5}
      max={1440}
      isPresetOn={false}
    />
  </fieldset>
);

/** A form omits disabled fields. A `guardMs` of 0 overrides the cluster's default. */
export const guardQuery = (form: FormData) => ({
  guardMs: Math.round(Number(form.get('watch')) * SECOND_MS),
  confirmWithinMs: Math.round(Number(form.get('confirm')) * MINUTE_MS) || undefined,
});
