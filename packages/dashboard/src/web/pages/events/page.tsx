/** The Events page. */
import { PageHeader } from '../../ui/page.tsx';

export const EventsPage = () => <PageHeader title="Events" />;
