/** The Overview page. */
import { PageHeader } from '../../ui/page.tsx';

export const OverviewPage = () => <PageHeader title="Overview" />;
