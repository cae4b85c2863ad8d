/** Small applications in real frameworks. Next.js and Express choose all their caching headers themselves. */
import { existsSync, mkdirSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { freePorts } from '@flotilla/shared/testing';
import { ExternalServer, run, type Scratch } from '../tools.ts';

const MODULES = join(import.meta.dirname, 'node_modules');

export interface Application {
  readonly port: number;
  readonly server: ExternalServer;
}

/** Whether Next.js and Express are installed. If not, logs that their tests are skipped. */
export function hasNodeFrameworks(): boolean {
  const found = existsSync(join(MODULES, 'next'));
  if (!found) console.log('`npm run frameworks:install` has not run: skipping the tests of Next.js and Express');
  return found;
}

function write(scratch: Scratch, name: string, files: Readonly<Record<string, string>>): string {
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(scratch.directory, name, path)), { recursive: true });
    scratch.file(join(name, path), content);
  }
  symlinkSync(MODULES, join(scratch.directory, name, 'node_modules'));
  return join(scratch.directory, name);
}

async function start(program: string, argsFor: (port: string) => string[]): Promise<Application> {
  const [port = 0] = await freePorts(1);
  return { port, server: await ExternalServer.start(program, argsFor(String(port)), [port]) };
}

/** All pages are prerendered. The middleware protects those below `/members`, and renews the session on one of them. */
const NEXT = {
  'package.json': '{ "type": "module" }',
  // Turbopack follows the link to the modules only within its root.
  'next.config.js': `export default { turbopack: { root: '/' }, experimental: { cpus: 1 } };`,
  'app/layout.js': 'export default ({ children }) => <html><body>{children}</body></html>;',
  'app/page.js': 'export default () => <p>the home page</p>;',
  'app/members/[name]/page.js': `
    export const generateStaticParams = () => ['plain', 'renewing', 'token'].map((name) => ({ name }));
    export default () => <p>the paid course</p>;`,
  'pages/about.js': `
    export const getStaticProps = () => ({ props: {} });
    export default function About() { return <p>the about page</p>; }`,
  'proxy.js': `
    import { NextResponse } from 'next/server';
    export const config = { matcher: ['/members/:name', '/moved', '/about'] };
    export function proxy({ cookies, headers, nextUrl }) {
      if (nextUrl.pathname === '/about') return NextResponse.next();
      if (nextUrl.pathname === '/moved') return NextResponse.redirect(new URL('/about', nextUrl), 308);
      if (cookies.get('session')?.value !== 'ann' && headers.get('authorization') !== 'Bearer ann')
        return NextResponse.redirect(new URL('/login', nextUrl));
      const response = NextResponse.next();
      if (nextUrl.pathname === '/members/renewing') response.cookies.set('session', 'ann', { maxAge: 3600 });
      return response;
    }`,
};

export async function startNext(scratch: Scratch): Promise<Application> {
  const directory = write(scratch, 'next', NEXT);
  const next = ['NEXT_TELEMETRY_DISABLED=1', 'NODE_ENV=production', process.execPath, `${MODULES}/next/dist/bin/next`];
  const { code, stdout, stderr } = await run('env', [...next, 'build', directory]);
  if (code !== 0) throw new Error(`the build of the Next.js site failed: ${stdout}${stderr}`);
  return start('env', (port) => [...next, 'start', directory, '--hostname', '127.0.0.1', '--port', port]);
}

const EXPRESS = {
  'public/style.css': 'the style sheet',
  'public/logo.svg': 'the logo',
  'invoice.txt': 'the invoice of Ann',
  'server.mjs': `
    import express from 'express';
    const root = import.meta.dirname;
    const login = ({ headers }, response, next) =>
      headers.cookie?.includes('session=ann') || headers.authorization === 'Bearer ann' ? next() : response.sendStatus(401);
    express()
      .use(express.static(root + '/public', { maxAge: '1m' }))
      .get('/report', (_, response) => response.download('invoice.txt', { root }))
      .get('/view', login, (_, response) => response.sendFile('invoice.txt', { root }))
      .get('/download', login, (_, response) => response.download('invoice.txt', { root }))
      .listen(Number(process.argv[2]), '127.0.0.1');`,
};

export function startExpress(scratch: Scratch): Promise<Application> {
  const directory = write(scratch, 'express', EXPRESS);
  return start(process.execPath, (port) => [join(directory, 'server.mjs'), port]);
}

/** The views declare themselves public, which is a common mistake for those with a form or a login. */
const DJANGO = `
from django.conf import settings
settings.configure(
    SECRET_KEY='x' * 50, ALLOWED_HOSTS=['*'], ROOT_URLCONF=__name__, LOGIN_URL='/login',
    INSTALLED_APPS=['django.contrib.auth', 'django.contrib.contenttypes'],
    DATABASES={'default': {'ENGINE': 'django.db.backends.sqlite3', 'NAME': __file__ + '.db'}},
    SESSION_ENGINE='django.contrib.sessions.backends.signed_cookies',
    PASSWORD_HASHERS=['django.contrib.auth.hashers.MD5PasswordHasher'],
    TEMPLATES=[{'BACKEND': 'django.template.backends.django.DjangoTemplates', 'OPTIONS': {
        'loaders': [('django.template.loaders.locmem.Loader', {'registration/login.html': '{% csrf_token %}'})]}}],
    MIDDLEWARE=[
        'django.middleware.common.CommonMiddleware', 'django.contrib.sessions.middleware.SessionMiddleware',
        'django.middleware.csrf.CsrfViewMiddleware', 'django.contrib.auth.middleware.AuthenticationMiddleware'])
from django.core.wsgi import get_wsgi_application
app = get_wsgi_application()

from django.contrib.auth.decorators import login_required
from django.contrib.auth.models import User
from django.contrib.auth.views import LoginView
from django.core.management import call_command
from django.http import HttpResponse
from django.shortcuts import render
from django.urls import path
from django.views.decorators.cache import cache_control

call_command('migrate', verbosity=0, skip_checks=True)
for name in ['ann', 'bob']:
    User.objects.create_user(name, password=name)
public = cache_control(public=True, max_age=600)
urlpatterns = [
    path('news', public(lambda request: HttpResponse('the news'))),
    path('letter', public(lambda request: render(request, 'registration/login.html'))),
    path('login', LoginView.as_view()),
    path('account', login_required(public(lambda request: HttpResponse('the account of ' + request.user.username)))),
]
`;

export function startDjango(scratch: Scratch): Promise<Application> {
  const directory = dirname(scratch.file('shop.py', DJANGO));
  return start('gunicorn', (port) => ['--chdir', directory, '--preload', '--bind', `127.0.0.1:${port}`, 'shop:app']);
}
