/** The parts that pages are made of: heading, search field, and the states without data. */
import type { ComponentChildren } from 'preact';
import { type ApiError, errorText } from '../api/client.ts';
import { parameter, setParameters } from '../shell/location.ts';
import { abbreviated } from './format.ts';
import { Sign } from './labels.tsx';

/** The title of a page, followed by its filters and actions. */
export const PageHeader = ({ title, children }: { title: string; children?: ComponentChildren }) => (
  <div class="bar page-header">
    <h1>{title}</h1>
    {children}
  </div>
);

/** A search field whose text is a parameter in the URL. The key `/` focuses the first one on the page. */
export const SearchField = ({ label, name = 'q' }: { label: string; name?: string }) => (
  <input
    type="search"
    aria-label={label}
    placeholder={label}
    autocomplete="off"
    spellcheck={false}
    value={parameter(name)}
    onInput={({ currentTarget }) => setParameters({ [name]: currentTarget.value })}
  />
);

/** Returns a predicate that checks whether a string contains all words of a search. Case is ignored. */
export function matcher(search: string): (text: string) => boolean {
  const words = search.toLowerCase().split(/\s+/).filter(Boolean);
  return (text) => {
    const lower = text.toLowerCase();
    return words.every((word) => lower.includes(word));
  };
}

/** Explains why there is nothing to show, and what to do next. */
export const Empty = ({ title, children }: { title: string; children?: ComponentChildren }) => (
  <div class="empty panel">
    <strong>{title}</strong>
    {children !== undefined && <p>{children}</p>}
  </div>
);

/** A message in the flow of the page. It is shown for as long as its cause lasts. */
export const Notice = ({ tone, children }: { tone: 'warn' | 'bad'; children: ComponentChildren }) => (
  <div class={`notice row panel ${tone}-edge`} role={tone === 'bad' ? 'alert' : 'status'}>
    <Sign tone={tone} />
    <div>{children}</div>
  </div>
);

/** Shows that a response of `usePoll` is loading or has failed. The banner already reports an unreachable node. */
export function LoadState({ data, error }: { data: unknown; error: ApiError | null }) {
  if (error === null || error.status === 0) return data === undefined ? <p class="hint loading">Loading …</p> : null;
  return (
    <Notice tone="bad">
      {data === undefined ? 'The data could not be loaded.' : 'The data below is stale.'} {errorText(error)}
    </Notice>
  );
}

/** Warns that figures summed over the cluster lack some nodes. */
export function MissingNodes({ nodes = [] }: { nodes: readonly { id: string; error: string | null }[] | undefined }) {
  const missing = nodes.filter(({ error }) => error !== null);
  if (missing.length === 0) return null;
  return (
    <p class="hint" title={missing.map(({ id, error }) => `${id}: ${error}`).join('\n')}>
      <Sign tone="warn" /> No data from {abbreviated(missing.map(({ id }) => id))}.
    </p>
  );
}

/** A list of names and values. Entries whose value is false are left out. */
export const Facts = ({ facts, layout = 'facts' }: { facts: Record<string, ComponentChildren>; layout?: string }) => (
  <dl class={layout}>
    {Object.entries(facts).map(([name, value]) => value !== false && [<dt>{name}</dt>, <dd>{value}</dd>])}
  </dl>
);
