/** The Certificates page. */
import { PageHeader } from '../../ui/page.tsx';

export const CertificatesPage = () => <PageHeader title="Certificates" />;
