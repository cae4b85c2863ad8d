/** The Explain page: shows where a request would be routed and why, without sending it. */
import type { Topology } from '@flotilla/shared/api';
import { useEffect, useState } from 'preact/hooks';
import { errorText } from '../../api/client.ts';
import { useTopology } from '../../cluster/traffic.tsx';
import { parameter, setParameters } from '../../shell/location.ts';
import { Empty, LoadState, Notice, PageHeader } from '../../ui/page.tsx';
import { ListenerSelect } from './listener-select.tsx';
import { Result } from './result.tsx';
import { type ExplainQuery, resolveUrl } from './target.ts';
import { useExplanation } from './use-explanation.ts';

const METHODS = ['GET', 'POST', 'PUT', 'PATCH', 'DELETE', 'HEAD', 'OPTIONS'];
const HEADER = /^[!#$%&'*+.^_`|~\w-]+:/;
const PLAIN_TEXT = { autocapitalize: 'off', autocomplete: 'off', spellcheck: false } as const;

/** The fields that stay out of the page's URL, because headers can contain credentials. */
type Extras = Pick<ExplainQuery, 'method' | 'clientIp' | 'header'>;

function Form({ topology, onSubmit }: { topology: Topology; onSubmit: (extras: Extras) => void }) {
  const submitted = parameter('url');
  const [url, setUrl] = useState(submitted);
  useEffect(() => setUrl(submitted), [submitted]);
  const submit = (event: SubmitEvent & { currentTarget: HTMLFormElement }): void => {
    event.preventDefault();
    const form = new FormData(event.currentTarget);
    const field = (name: string): string => {
      const value = form.get(name);
      return typeof value === 'string' ? value.trim() : '';
    };
    const header = field('headers')
      .split(/\s*\n\s*/)
      .filter(Boolean);
    setParameters({ url: field('url') || '/' });
    onSubmit({ method: field('method'), clientIp: field('clientIp') || undefined, header });
  };
  return (
    <form class="explain-form panel" onSubmit={submit}>
      <label>
        <span>Method</span>
        <select name="method">
          {METHODS.map((method) => (
            <option key={method}>{method}</option>
          ))}
        </select>
      </label>
      <label class="explain-url">
        <span>URL or path</span>
        <input
          name="url"
          inputMode="url"
          placeholder="https://www.example.com/cart?item=7"
          value={url}
          onInput={({ currentTarget }) => setUrl(currentTarget.value)}
          {...PLAIN_TEXT}
        />
      </label>
      <label class="explain-listener">
        <span>Listener</span>
        <ListenerSelect
          listeners={topology.listeners}
          value={parameter('listener')}
          placeholder="Choose by the URL"
          onChange={(listener) => setParameters({ listener })}
        />
      </label>
      <label class="explain-headers">
        <span>Headers, one per line</span>
        <textarea name="headers" rows={2} placeholder="cookie: a=b" {...PLAIN_TEXT} />
      </label>
      <label>
        <span>Client address</span>
        <input name="clientIp" placeholder="127.0.0.1" {...PLAIN_TEXT} />
      </label>
      <button type="submit" class="primary">
        Explain
      </button>
    </form>
  );
}

function Explainer({ topology }: { topology: Topology }) {
  const [extras, setExtras] = useState<Extras>({});
  const url = parameter('url');
  const { query = null, message = '' } = url === '' ? {} : resolveUrl(url, topology.listeners, parameter('listener'));
  const invalid = extras.header?.find((line) => !HEADER.test(line));
  const { explained, error, isLoading } = useExplanation(
    query !== null && invalid === undefined ? { ...query, ...extras } : null,
    topology,
  );
  return (
    <>
      <Form topology={topology} onSubmit={setExtras} />
      {message !== '' && <Notice tone="warn">{message}</Notice>}
      {invalid !== undefined && (
        <Notice tone="bad">
          “<bdi>{invalid}</bdi>” is not a header. Write it as <code>name: value</code>.
        </Notice>
      )}
      {error !== null && <Notice tone="bad">{errorText(error)}</Notice>}
      <div class={isLoading ? 'loading' : undefined}>
        {explained !== null && <Result explained={explained} url={url} />}
      </div>
    </>
  );
}

export function ExplainPage() {
  const topology = useTopology();
  const { data } = topology;
  return (
    <div class="explain">
      <PageHeader title="Explain" />
      <p class="hint">Shows which route, pool and backend would handle a request, without sending it.</p>
      <LoadState {...topology} />
      {data?.listeners.length === 0 && <Empty title="There are no listeners yet" />}
      {data !== undefined && data.listeners.length > 0 && <Explainer topology={data} />}
    </div>
  );
}
