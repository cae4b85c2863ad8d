/** The Explain page. */
import { PageHeader } from '../../ui/page.tsx';

export const ExplainPage = () => <PageHeader title="Explain" />;
