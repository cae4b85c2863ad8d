/** The Map page. */
import { PageHeader } from '../../ui/page.tsx';

export const MapPage = () => <PageHeader title="Map" />;
