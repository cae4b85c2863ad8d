/** The application shell: loads the state of the cluster, and shows the navigation, the banner and the current page. */
import { useEffect, useErrorBoundary, useMemo, useRef } from 'preact/hooks';
import { type ApiError, errorText, LOCAL } from '../api/client.ts';
import { rejection, usePoll } from '../api/poll.ts';
import { trackNames } from '../cluster/backend-names.ts';
import { trackColors } from '../cluster/colors.tsx';
import { ClusterContext, type ClusterState, useCluster } from '../cluster/state.ts';
import { ConfirmationDialog } from '../ui/dialog.tsx';
import { clock } from '../ui/format.ts';
import { clearError, Notifications } from '../ui/notifications.tsx';
import { Empty, Notice, PageHeader } from '../ui/page.tsx';
import { Banner, ClusterBanner } from './banner.tsx';
import { DeploymentBanners } from './deployment-banner.tsx';
import { GuardBanners } from './guard-banner.tsx';
import { pageName } from './location.ts';
import { Navigation } from './navigation.tsx';
import { mayOpen, PAGES } from './pages.ts';
import { SignIn } from './sign-in.tsx';

const STATE_INTERVAL_MS = 1000;
const ROLE_INTERVAL_MS = 10_000;
const NAMES_INTERVAL_MS = 10_000;
/** In clusters with more nodes than this, only the failing health observations are loaded. */
const OBSERVERS_MAX_COUNT = 8;

interface Loaded {
  readonly cluster: ClusterState | null;
  readonly error: ApiError | null;
  readonly isUnreachable: boolean;
}

function useClusterState(): Loaded {
  // The role is loaded alone first, so that a wrong token is sent only once.
  const caller = usePoll('GET /v1/caller', { everyMs: ROLE_INTERVAL_MS });
  const options = { everyMs: STATE_INTERVAL_MS, enabled: caller.data !== undefined };
  const status = usePoll('GET /v1/status', options);
  const members = usePoll('GET /v1/members', { ...options, query: LOCAL });
  const observers = (members.data?.items.length ?? 0) > OBSERVERS_MAX_COUNT ? 'failing' : undefined;
  const health = usePoll('GET /v1/health', {
    ...options,
    enabled: members.data !== undefined,
    query: { ...LOCAL, observers },
    keepPrevious: true,
  });
  const cluster = useMemo(
    () =>
      caller.data && status.data && members.data && health.data
        ? {
            role: caller.data.role,
            apps: caller.data.scope?.apps,
            status: status.data,
            members: members.data.items,
            health: health.data.items,
          }
        : null,
    [caller.data, status.data, members.data, health.data],
  );
  // This is not an effect, because the pages ask for colors while they render.
  useMemo(() => cluster && trackColors(cluster), [cluster?.members, cluster?.health]);
  // The topology can be megabytes, and an ID without a hyphen was not generated from an address.
  const needsNames = health.data?.items.some(({ backend }) => backend.includes('-')) === true;
  const topology = usePoll('GET /v1/topology', { query: LOCAL, everyMs: NAMES_INTERVAL_MS, enabled: needsNames }).data;
  useEffect(() => trackNames(topology?.pools ?? []), [topology]);
  const first = caller.data === undefined ? caller : status;
  return { cluster, error: first.error ?? members.error ?? health.error, isUnreachable: first.error?.status === 0 };
}

/** Omits the parts of the API's error that apply only to a failed change. */
const startupReason = ({ message }: ApiError): string => message.replace(/\. Nothing was changed$/, '');

function StateBanner({ cluster, error, isUnreachable }: Loaded) {
  // Each status differs from the previous one, so a new object marks the time of a response.
  const respondedAtMs = useMemo(() => Date.now(), [cluster?.status]);
  if (isUnreachable) {
    const age = cluster === null ? 'There is no data yet.' : `The data below is from ${clock(respondedAtMs)}.`;
    const advice = 'Retrying every second. You can also open the dashboard of another node.';
    return <Banner tone="bad" title="This node is not responding" details={[`${age} ${advice}`]} />;
  }
  if (cluster !== null)
    return (
      <ClusterBanner cluster={cluster} warning={error && `Some of the data below is stale. ${errorText(error)}`} />
    );
  return error === null ? (
    <p class="hint loading">Connecting …</p>
  ) : (
    <Banner tone="warn" title="This node is starting" details={[startupReason(error)]} />
  );
}

function CurrentPage() {
  const cluster = useCluster();
  const [error] = useErrorBoundary((thrown) => reportError(thrown));
  // The overview has the figures of the whole cluster, so a token for apps starts with their list.
  const wanted = pageName.value === '' && cluster.apps !== undefined ? 'apps' : pageName.value;
  const page = PAGES.find(({ name }) => name === wanted);
  if (page === undefined)
    return (
      <>
        <PageHeader title="Page not found" />
        <Empty title="This page does not exist">
          <a href="#/">Open the overview</a>
        </Empty>
      </>
    );
  if (error === undefined && mayOpen(page, cluster)) return <page.component />;
  return (
    <>
      <PageHeader title={page.title} />
      {error === undefined ? (
        <Empty title={`This page requires the role ${page.role ?? 'viewer'}`}>
          {cluster.apps === undefined
            ? `Your token has the role ${cluster.role}.`
            : `Your token is only for the apps ${cluster.apps.join(', ')}.`}
        </Empty>
      ) : (
        <Notice tone="bad">
          This page could not be shown. {errorText(error)} Reload it; the node may have been upgraded.
        </Notice>
      )}
    </>
  );
}

function focusSearch(event: KeyboardEvent): void {
  // The editor is in a shadow root, so the target of the event is not the element that has the focus.
  const [target] = event.composedPath();
  const isTyping =
    target instanceof HTMLElement && (target.isContentEditable || target.matches('input, textarea, select'));
  const field = document.querySelector<HTMLElement>('main input[type="search"]');
  if (event.key !== '/' || event.ctrlKey || event.metaKey || isTyping || field === null) return;
  event.preventDefault();
  field.focus();
}

function Dashboard() {
  const loaded = useClusterState();
  const { cluster, isUnreachable } = loaded;
  const main = useRef<HTMLElement>(null);
  const firstPage = useRef(pageName.value);
  const isAvailable = !isUnreachable && cluster?.status.quorum === true;
  useEffect(() => {
    if (isAvailable) clearError();
  }, [isAvailable]);
  useEffect(() => {
    if (firstPage.current === pageName.value) return;
    firstPage.current = pageName.value;
    clearError();
    main.current?.scrollTo(0, 0);
    // A page may have focused one of its own controls.
    if (main.current?.contains(document.activeElement) === false) main.current.focus();
  }, [pageName.value]);
  useEffect(() => {
    document.addEventListener('keydown', focusSearch);
    return () => document.removeEventListener('keydown', focusSearch);
  }, []);
  // The URL hash selects the page, so the skip link moves the focus by script.
  const skip = (event: MouseEvent) => {
    event.preventDefault();
    main.current?.focus();
  };
  return (
    <ClusterContext.Provider value={cluster}>
      <div class="shell">
        <a class="skip" href="#page" onClick={skip}>
          Skip to content
        </a>
        <Navigation cluster={cluster} />
        <main id="page" tabIndex={0} ref={main}>
          <StateBanner {...loaded} />
          {cluster !== null && <GuardBanners />}
          {cluster !== null && <DeploymentBanners />}
          <div class={isUnreachable ? 'content stale' : 'content'}>
            {cluster !== null && <CurrentPage key={pageName.value} />}
          </div>
        </main>
        <Notifications />
      </div>
      <ConfirmationDialog />
    </ClusterContext.Provider>
  );
}

export const App = () => (rejection.value === null ? <Dashboard /> : <SignIn error={rejection.value} />);
