/** The Sessions page. */
import { PageHeader } from '../../ui/page.tsx';

export const SessionsPage = () => <PageHeader title="Sessions" />;
