/** The Config page. */
import { PageHeader } from '../../ui/page.tsx';

export const ConfigPage = () => <PageHeader title="Config" />;
