/** The Failures page. */
import { PageHeader } from '../../ui/page.tsx';

export const FailuresPage = () => <PageHeader title="Failures" />;
