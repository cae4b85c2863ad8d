/** The Nodes page. */
import { PageHeader } from '../../ui/page.tsx';

export const NodesPage = () => <PageHeader title="Nodes" />;
