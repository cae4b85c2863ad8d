/** Servers with gunicorn and a small Django site, which can be started with sound and broken releases. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ExternalServer } from '../interop/tools.ts';

export const HOST = 'shop.test';

export type Release = 'sound' | 'noisy' | 'all-500' | 'slow-crash' | 'wrong-hosts' | 'orders-500' | 'orders-hang';

/** Like most sites in production, it redirects to HTTPS unless the proxy reports that the client has used it. */
const APPLICATION = `
import itertools, time
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import path

def create(release):
    global urlpatterns
    if release == 'slow-crash':
        time.sleep(2)
        raise ImportError('a dependency is missing')
    settings.configure(
        SECRET_KEY='test', ROOT_URLCONF=__name__, LOGGING_CONFIG=None,
        ALLOWED_HOSTS=['staging.test' if release == 'wrong-hosts' else '${HOST}', '127.0.0.1'],
        SECURE_SSL_REDIRECT=True, SECURE_PROXY_SSL_HEADER=('HTTP_X_FORWARDED_PROTO', 'https'),
        MIDDLEWARE=['django.middleware.security.SecurityMiddleware', 'django.middleware.common.CommonMiddleware'],
    )
    numbers = itertools.count()

    def home(request):
        if release == 'all-500': raise RuntimeError('a template is missing')
        return HttpResponse(release)

    def orders(request):
        if release == 'orders-hang': time.sleep(600)
        if release == 'orders-500': raise RuntimeError('a column is missing')
        if release == 'noisy' and next(numbers) % 5 == 0: raise RuntimeError('the payment service is failing')
        return home(request)

    urlpatterns = [path('', home), path('orders', orders)]
    return get_wsgi_application()
`;

export class DjangoServer {
  readonly id: string;
  readonly address: string;
  readonly #port: number;
  readonly #directory: string;
  #process: ExternalServer | undefined;

  constructor(id: string, port: number, directory: string) {
    this.id = id;
    this.address = `127.0.0.1:${port}`;
    this.#port = port;
    this.#directory = directory;
    writeFileSync(join(directory, 'shop.py'), APPLICATION);
  }

  /** Resolves once the port is open, which gunicorn does before it loads the application. */
  async install(release: Release): Promise<void> {
    await this.stop();
    const options = ['--threads', '16', '--graceful-timeout', '0', '--chdir', this.#directory, '-b', this.address];
    this.#process = await ExternalServer.start('gunicorn', [...options, `shop:create('${release}')`], [this.#port]);
  }

  async stop(): Promise<void> {
    await this.#process?.end();
  }
}
