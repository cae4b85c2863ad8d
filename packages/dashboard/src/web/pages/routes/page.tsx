/** The Routes page. */
import { PageHeader } from '../../ui/page.tsx';

export const RoutesPage = () => <PageHeader title="Routes" />;
