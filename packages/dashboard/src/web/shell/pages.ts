/** The pages of the dashboard, in the order of the navigation. */
import type { FunctionComponent } from 'preact';
import { isDown } from '../cluster/health.ts';
import { type ClusterState, hasRole, type Role } from '../cluster/state.ts';
import { AppsPage } from '../pages/apps/page.tsx';
import { BackendsPage } from '../pages/backends/page.tsx';
import { BusiestPage } from '../pages/busiest/page.tsx';
import { CertificatesPage } from '../pages/certificates/page.tsx';
import { ConfigPage } from '../pages/config/page.tsx';
import { EventsPage } from '../pages/events/page.tsx';
import { ExplainPage } from '../pages/explain/page.tsx';
import { FailuresPage } from '../pages/failures/page.tsx';
import { LimitsPage } from '../pages/limits/page.tsx';
import { MapPage } from '../pages/map/page.tsx';
import { NodesPage } from '../pages/nodes/page.tsx';
import { OverviewPage } from '../pages/overview/page.tsx';
import { RoutesPage } from '../pages/routes/page.tsx';
import { SessionsPage } from '../pages/sessions/page.tsx';

export interface Page {
  /** The path in the URL hash. */
  readonly name: string;
  readonly title: string;
  readonly component: FunctionComponent;
  /** The heading of the group that starts with this page. */
  readonly group?: string;
  /** The role that is needed to read the page's data. */
  readonly role?: Role;
  /** A token for apps can read the page's data. */
  readonly isForApps?: true;
  /** Counts the problems that the page shows. */
  readonly problems?: (cluster: ClusterState) => number;
}

export const PAGES: readonly Page[] = [
  { name: '', title: 'Overview', component: OverviewPage },
  { name: 'apps', title: 'Apps', component: AppsPage, isForApps: true },
  { name: 'map', title: 'Map', component: MapPage, isForApps: true },
  { name: 'routes', title: 'Routes', component: RoutesPage, isForApps: true, group: 'Traffic' },
  {
    name: 'backends',
    title: 'Backends',
    component: BackendsPage,
    isForApps: true,
    problems: ({ health }) => health.filter(isDown).length,
  },
  { name: 'certificates', title: 'Certificates', component: CertificatesPage, isForApps: true },
  { name: 'limits', title: 'Rate limits', component: LimitsPage },
  { name: 'sessions', title: 'Sessions', component: SessionsPage },
  {
    name: 'failures',
    title: 'Failed requests',
    component: FailuresPage,
    isForApps: true,
    group: 'Diagnosis',
    role: 'operator',
  },
  { name: 'busiest', title: 'Clients and paths', component: BusiestPage, role: 'operator' },
  { name: 'explain', title: 'Explain', component: ExplainPage, isForApps: true },
  { name: 'events', title: 'Events', component: EventsPage, isForApps: true },
  {
    name: 'nodes',
    title: 'Nodes',
    component: NodesPage,
    group: 'Cluster',
    problems: ({ members }) => members.filter(({ alive }) => !alive).length,
  },
  { name: 'config', title: 'Configuration', component: ConfigPage },
];

export function mayOpen({ role = 'viewer', isForApps }: Page, cluster: ClusterState | null): boolean {
  return cluster?.apps === undefined ? hasRole(cluster?.role ?? 'viewer', role) : isForApps === true;
}
