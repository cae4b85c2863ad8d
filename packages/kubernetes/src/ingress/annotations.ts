/** Reads the annotations of ingress-nginx, and decides what happens to those that nothing has read. */
import type { Ingress } from './types.ts';

const PREFIX = 'nginx.ingress.kubernetes.io/';

const names = (list: string): RegExp => new RegExp(`^(?:${list.trim().split(/\s+/).join('|')})$`);

/** These only tune a restriction that another annotation turns on. */
const TUNING = names(`
  auth-cache-(?:key|duration) auth-keepalive(?:-share-vars|-requests|-timeout)? auth-always-set-cookie
  auth-request-redirect auth-realm auth-secret-type auth-signin(?:-redirect-param)? auth-response-headers auth-method
  limit-(?:rate|rate-after|burst-multiplier|whitelist|allowlist) modsecurity-transaction-id`);
/** The annotations of all releases of ingress-nginx that restrict nothing, and common names that it ignores too. */
const HARMLESS = names(`
  affinity(?:-mode|-canary-behavior)? session-cookie-(?:change-on-failure|conditional-samesite-none|domain|expires)
  session-cookie-(?:hash|max-age|name|path|samesite|secure) canary-(?:by-cookie|weight|weight-total)
  canary-by-header(?:-value|-pattern)? cors-allow-(?:origin|methods|headers|credentials) cors-(?:expose-headers|max-age)
  load-balance service-upstream upstream-hash-by(?:-subset|-subset-size)? upstream-(?:max-fails|fail-timeout)
  custom-http-errors custom-headers default-backend disable-proxy-intercept-errors http2-push-preload
  preserve-trailing-slash relative-redirects use-port-in-redirects add-base-url base-url-scheme
  proxy-cookie-(?:domain|path) proxy-redirect-(?:from|to) proxy-next-upstream(?:-timeout|-tries)? proxy-http-version
  connection-proxy-header client-body-buffer-size proxy-(?:buffers-number|busy-buffers-size|max-temp-file-size)
  proxy-ssl-(?:ciphers|name|protocols|server-name|verify-depth) ssl-(?:ciphers|prefer-server-ciphers)
  fastcgi-(?:index|params-configmap) mirror-(?:request-body|target|host|uri) secure-backends grpc-backend
  enable-(?:access-log|rewrite-log|opentelemetry|opentracing|influxdb) influxdb-(?:measurement|port|host|server-name)
  (?:opentelemetry|opentracing)-trust-incoming-span opentelemetry-operation-name
  client-max-body-size client-(?:body|header)-timeout client-header-buffer-size large-client-header-buffers
  send-timeout keep-alive keepalive-timeout upstream-keepalive-(?:connections|requests|timeout) use-forwarded-headers
  websocket-services enable-websockets? hsts(?:-max-age|-include-subdomains|-preload)? server-tokens use-gzip use-http2`);
/** The restrictions of ingress-nginx that Flotilla lacks, and that a value can switch off. */
const SWITCHABLE = names(`
  satisfy enable-(?:global-auth|modsecurity|owasp-core-rules) (?:auth|modsecurity|stream)-snippet
  proxy-ssl-(?:secret|verify) auth-(?:secret|proxy-set-headers) global-rate-limit
  auth-tls-(?:verify-client|verify-depth|error-page|match-cn|pass-certificate-to-upstream)`);
/** Annotations for other controllers have no effect in ingress-nginx either. They count only if their name matches this. */
const SUGGESTS_RESTRICTION =
  /auth|snippet|modsec|owasp|waf|satisfy|(white|black|allow|deny)-?list|source-range|limit|proxy-ssl-(secret|verify$)|middlewares|plugins|policies|jwt|allow-http|ssl-passthrough/i;
const OTHER_CONTROLLERS =
  /^(([\w-]+\.)*ingress\.kubernetes\.io|nginx\.(org|com)|haproxy(-ingress\.github\.io|\.org|\.com)|konghq\.com)\//;

/** Thrown if serving an Ingress would be unsafe or wrong. The message says why. */
export class Refusal extends Error {}

export class Annotations {
  readonly warnings: string[] = [];
  readonly #all: Readonly<Record<string, string>>;
  readonly #read = new Set<string>();

  constructor({ metadata }: Ingress) {
    this.#all = metadata.annotations ?? {};
  }

  text(name: string): string | undefined {
    this.#read.add(name);
    return this.#all[PREFIX + name]?.trim();
  }

  /** Like ingress-nginx, this treats an invalid value as absent. It must not be used for access restrictions. */
  parsed<T>(name: string, expected: string, parse: (text: string) => T | undefined): T | undefined {
    const text = this.text(name);
    const value = text === undefined ? undefined : parse(text);
    if (text !== undefined && value === undefined) this.warnings.push(`${name} is ignored: it must be ${expected}.`);
    return value;
  }

  flag(name: string): boolean | undefined {
    return this.parsed(name, 'true or false', (text) => {
      if (/^(1|t|true)$/i.test(text)) return true;
      return /^(0|f|false)$/i.test(text) ? false : undefined;
    });
  }

  seconds(name: string): number | undefined {
    return this.parsed(name, 'a number of seconds', (text) =>
      /^\d+s?$/.test(text) ? Number.parseInt(text, 10) : undefined,
    );
  }

  list(name: string): string[] | undefined {
    const items = this.text(name)?.split(',');
    return items?.map((item) => item.trim()).filter((item) => item !== '');
  }

  /** Throws if an annotation whose name begins with `start` has not been read. */
  refuseUnread(start: string): void {
    const isUnread = (key: string): boolean =>
      key.startsWith(PREFIX + start) && !this.#read.has(key.slice(PREFIX.length));
    const key = Object.keys(this.#all).find(isUnread);
    if (key !== undefined) throw new Refusal(`${key} is not supported, and may restrict access; remove or replace it`);
  }

  /** Throws unless all annotations that have not been read are known to be harmless, and warns about those. */
  checkUnread(): void {
    for (const [key, value] of Object.entries(this.#all)) {
      const isOurs = key.startsWith(PREFIX);
      const name = key.slice(key.indexOf('/') + 1);
      if (isOurs ? this.#read.has(name) : !OTHER_CONTROLLERS.test(key)) continue;
      const isOff = isSwitchedOff(name, value.trim());
      const isHarmless = isOurs
        ? HARMLESS.test(name) || (isOff && SWITCHABLE.test(name))
        : isOff || !SUGGESTS_RESTRICTION.test(name);
      if (!isHarmless && !TUNING.test(name))
        throw new Refusal(`${key} is not supported, and may restrict access; remove or replace it`);
      if (isOurs) this.warnings.push(`${name} is not supported, and is ignored.`);
    }
    if (this.#all['kubernetes.io/ingress.allow-http'] === 'false' && this.flag('force-ssl-redirect') !== true)
      throw new Refusal('kubernetes.io/ingress.allow-http is not supported; set force-ssl-redirect');
  }
}

function isSwitchedOff(name: string, value: string): boolean {
  if (name === 'satisfy') return value === 'all';
  return value === '' || (/^enable-|^proxy-ssl-verify$/.test(name) && /^(false|off)$/i.test(value));
}
