/** The Limits page. */
import { PageHeader } from '../../ui/page.tsx';

export const LimitsPage = () => <PageHeader title="Limits" />;
