/** The banners above every page that show running deployments. Shifts have the banner of their guard. */
import type { Deployment } from '@flotilla/shared/api';
import { LOCAL } from '../api/client.ts';
import { usePoll } from '../api/poll.ts';
import { withBackendNames } from '../cluster/backend-names.ts';
import { abbreviated, count } from '../ui/format.ts';
import { Sign } from '../ui/labels.tsx';

const SHOWN_MAX_COUNT = 3;

function DeploymentBanner({ deployment }: { deployment: Deployment }) {
  const { pool, author, previous, new: renewed } = deployment;
  return (
    <div class="guard panel quiet-edge">
      <p>
        <strong role="status">
          <Sign tone="quiet" />
          Deploying pool {pool}
        </strong>{' '}
        {renewed.length > 0 && <span class="num">New release: {withBackendNames(abbreviated(renewed))}.</span>}{' '}
        {previous.length > 0 && <span class="num">Previous release: {withBackendNames(abbreviated(previous))}.</span>}{' '}
        <small>
          <bdi>{author}</bdi>
        </small>
      </p>
    </div>
  );
}

export function DeploymentBanners() {
  const { data } = usePoll('GET /v1/deployments', { query: { ...LOCAL, current: 'true' } });
  const running = data?.items.filter(({ type, status }) => type === 'deploy' && status === 'running') ?? [];
  return (
    <>
      {running.slice(0, SHOWN_MAX_COUNT).map((deployment) => (
        <DeploymentBanner key={deployment.id} deployment={deployment} />
      ))}
      {running.length > SHOWN_MAX_COUNT && (
        <p class="hint">… and {count(running.length - SHOWN_MAX_COUNT, 'more deployment')}</p>
      )}
    </>
  );
}
