/** The banner above every page, which states the health of the cluster. The title of the tab repeats its problems. */
import type { Problem } from '@flotilla/shared/problems';
import { useEffect, useState } from 'preact/hooks';
import { errorText } from '../api/client.ts';
import { usePoll } from '../api/poll.ts';
import { nextPage } from '../cluster/next-step.ts';
import { type ClusterState, useCluster } from '../cluster/state.ts';
import { SEVERITY_TONES, type Summary, summary } from '../cluster/summary.ts';
import { count, figure } from '../ui/format.ts';
import { Sign, Time } from '../ui/labels.tsx';
import { href, pageName } from './location.ts';

const SHOWN_COUNT = 3;

const labelOf = ({ severity, summary: text }: Problem): string => (severity === 'planned' ? `Planned: ${text}` : text);

function ProblemItem({ problem, isInTitle }: { problem: Problem; isInTitle: boolean }) {
  const { severity, effect, since, next } = problem;
  const cluster = useCluster();
  return (
    <li>
      {!isInTitle && (
        <p class={SEVERITY_TONES[severity]}>
          <Sign tone={SEVERITY_TONES[severity]} />
          {severity !== 'planned' && <span class="visually-hidden">{severity}: </span>}
          {labelOf(problem)}
        </p>
      )}
      <p class="problem-facts">
        {effect} Since <Time ms={Date.parse(since)} />. Next:{' '}
        <a href={href(...nextPage(problem, cluster))}>
          <code>{next}</code>
        </a>
      </p>
    </li>
  );
}

/**
 * Except on the overview, the banner has one line until the user expands it. A problem that appears then does not move
 * the controls below it.
 */
export function Banner({ tone, title, problems = [], details }: Summary) {
  const [isExpanded, setExpanded] = useState<boolean | null>(null);
  const [showsAll, setShowsAll] = useState(false);
  const isOpen = isExpanded ?? pageName.value === '';
  const inTitle = problems[0]?.summary === title ? problems[0] : undefined;
  useEffect(() => {
    document.title = tone === 'good' || tone === 'quiet' ? 'Flotilla' : `${title} · Flotilla`;
  }, [tone, title]);
  const closedLabel = problems.length > 1 ? `Details (${figure(problems.length)})` : 'Details';
  return (
    <div id="state" class={`panel ${tone}-edge ${tone}-state ${isOpen ? 'open' : 'closed'}`}>
      <strong class={tone} role={inTitle === undefined ? 'status' : undefined}>
        <Sign tone={tone} />
        {inTitle === undefined ? title : labelOf(inTitle)}
      </strong>
      {inTitle !== undefined && (
        // A summary can contain counters, which a screen reader should not announce at each change.
        <span class="visually-hidden" role="status">
          {count(problems.length, 'problem')}; the worst is {inTitle.severity}
        </span>
      )}
      {problems.length + details.length > 0 && (
        <button type="button" class="plain" aria-expanded={isOpen} onClick={() => setExpanded(!isOpen)}>
          {isOpen ? 'Hide details' : closedLabel}
        </button>
      )}
      <div>
        {problems.length > 0 && (
          <ul class="plain-list" tabIndex={isOpen ? 0 : -1} aria-label="Problems">
            {problems.slice(0, showsAll ? undefined : SHOWN_COUNT).map((problem) => (
              <ProblemItem key={problem.id} problem={problem} isInTitle={problem === inTitle} />
            ))}
          </ul>
        )}
        {isOpen && problems.length > SHOWN_COUNT && (
          <button type="button" class="link" onClick={() => setShowsAll(!showsAll)}>
            {showsAll ? 'Show fewer' : `Show all ${figure(problems.length)} problems`}
          </button>
        )}
        {details.map((detail) => (
          <p>{detail}</p>
        ))}
      </div>
    </div>
  );
}

export function ClusterBanner({ cluster, warning }: { cluster: ClusterState; warning: string | null }) {
  const { data, error } = usePoll('GET /v1/problems');
  const errors = [warning ?? [], error === null ? [] : `Cannot load the problems. ${errorText(error)}`].flat();
  return <Banner {...summary(cluster, data, errors)} />;
}
