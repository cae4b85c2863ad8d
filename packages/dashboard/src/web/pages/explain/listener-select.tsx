/** A field for choosing the listener that receives a request. */
import { abbreviated } from '../../ui/format.ts';
import type { Listener } from './target.ts';

function describe({ name, protocol, ports, addresses }: Listener): string {
  const bound = addresses.length > 0 ? ` on ${abbreviated(addresses)}` : '';
  return `${name}, ${protocol} ${ports.includes('-') ? 'ports' : 'port'} ${ports.replace('-', '–')}${bound}`;
}

interface ListenerSelectProps {
  readonly listeners: readonly Listener[];
  readonly value: string;
  /** The text of the option that chooses none. */
  readonly placeholder: string;
  readonly onChange: (name: string) => void;
}

export const ListenerSelect = ({ listeners, value, placeholder, onChange }: ListenerSelectProps) => (
  <select name="listener" value={value} onChange={({ currentTarget }) => onChange(currentTarget.value)}>
    <option value="">{placeholder}</option>
    {listeners.map((listener) => (
      <option key={listener.name} value={listener.name}>
        {describe(listener)}
      </option>
    ))}
  </select>
);
