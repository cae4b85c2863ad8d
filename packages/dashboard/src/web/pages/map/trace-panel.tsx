/** Describes in words where a URL leads, above the map that highlights its path. */
import { href, setParameters } from '../../shell/location.ts';
import { Badge } from '../../ui/labels.tsx';
import { ListenerSelect } from '../explain/listener-select.tsx';
import { filterSentences, outcomeOf, poolSentence, responseSentence } from '../explain/sentences.ts';
import type { Resolution } from '../explain/target.ts';
import type { Explained, ExplanationState } from '../explain/use-explanation.ts';
import { errorText } from '../../api/client.ts';
import { NO_SELECTION } from './selection.ts';

function Outcome({ explained: { explanation, query }, url }: { explained: Explained; url: string }) {
  const { tone, headline, detail } = outcomeOf(explanation);
  const { skipped } = filterSentences(explanation);
  const { action, pools } = explanation;
  // The boxes already show the conditions and the filters of a route.
  const sentences = [explanation.route < 0 && detail, skipped, responseSentence(action), ...pools.map(poolSentence)];
  return (
    <p>
      <strong>
        <Badge tone={tone}>{headline}</Badge>
      </strong>{' '}
      Listener {query.listener}. <bdi>{sentences.filter(Boolean).join(' ')}</bdi>{' '}
      <a href={href('explain', { listener: query.listener, url })}>Details</a>
    </p>
  );
}

interface TracePanelProps {
  readonly url: string;
  readonly resolution: Resolution;
  readonly state: ExplanationState;
}

export function TracePanel({ url, resolution, state: { explained, error, isLoading } }: TracePanelProps) {
  const { query, message, choices } = resolution;
  const isFound = query !== null;
  return (
    <div class="map-trace bar panel">
      <div role="status" class={isLoading ? 'loading' : undefined}>
        {error !== null && (
          <p>
            <Badge tone="bad">The path could not be found.</Badge> {errorText(error)}
          </p>
        )}
        {explained !== null && <Outcome explained={explained} url={url} />}
        {isLoading && explained === null && error === null && <p class="quiet">Finding the path …</p>}
        {message !== '' && (
          <p class={isFound ? 'quiet' : undefined}>
            {!isFound && <Badge tone="warn">No path.</Badge>} <bdi>{message}</bdi>
          </p>
        )}
      </div>
      {choices.length > (isFound ? 1 : 0) && (
        <label>
          Listener{' '}
          <ListenerSelect
            listeners={choices}
            value={query?.listener ?? ''}
            placeholder="Choose …"
            onChange={(via) => setParameters({ ...NO_SELECTION, via })}
          />
        </label>
      )}
    </div>
  );
}
