/** The Backends page. */
import { PageHeader } from '../../ui/page.tsx';

export const BackendsPage = () => <PageHeader title="Backends" />;
