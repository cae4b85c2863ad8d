/**
 * Lists the arguments that the translator understands, for the statements that decide which requests reach a server. A
 * later release of HAProxy can give another form any meaning, so such a form counts as a restriction.
 */
import type { Option } from './values.ts';

/** In both expressions, `X` stands for any word. The first selects statements by their start, and the second describes the rest. */
const form = (start: string, rest: string): readonly [RegExp, RegExp] => [
  new RegExp(`^(?:${start})(?= |$)`),
  new RegExp(`^(?:${rest.replaceAll(/\bX\b/g, '\\S+')})$`),
];

const RULE = '(?:http-(?:request|response|after-response)|tcp-(?:request|response) \\S+)';
const REPLY =
  '(?: (?:(?:(?:deny_)?status|content-type|errorfiles?|(?:lf-)?(?:file|string)) X|default-errorfiles|hdr X X))*';
const REDIRECT =
  '(?: (?:(?:location|prefix|scheme|code|(?:set|clear)-cookie|set-cookie-fmt) X|(?:drop|keep)-query|append-slash|ignore-empty))+';

const FORMS = [
  form('backend', ' X(?: from X)?'),
  form('mode', ' (?:http|tcp|health|log|spop|cli)'),
  form('enabled|disabled', ''),
  form('use_backend|default_backend|use-server|monitor-uri', ' X'),
  form('monitor', ' fail'),
  form('option http-restrict-req-hdr-names', ' (?:preserve|delete|reject)'),
  form('tcp-request', ' (?:(?:connection|session|content) .+|inspect-delay X)'),
  form('tcp-response', ' (?:content .+|inspect-delay X)'),
  form(`${RULE} (?:allow|accept|reject)`, ''),
  form(`${RULE} (?:deny|tarpit|return)`, REPLY),
  form(`${RULE} auth`, '(?: realm X)?'),
  form(`(?:${RULE} )?redirect`, REDIRECT),
  form(`${RULE} (?:set-(?:path|pathq|query|uri|method|src)|use-service)`, ' X'),
  form(`${RULE} (?:(?:set|add)-header|replace-(?:path|pathq|uri))`, ' X X'),
  form(`${RULE} replace-(?:header|value)`, ' X X X'),
  form(`${RULE} del-header`, ' X(?: -m X)?'),
  form(
    '(?:http|tcp)-check connect',
    '(?: (?:(?:port|addr|sni|alpn|proto|comment) X|default|ssl|send-proxy|via-socks4|linger))*',
  ),
];

/** The condition of a rule is not examined here. `compileCondition` finds its unknown parts. */
export function hasKnownForm(words: readonly string[]): boolean {
  const end = words.findIndex((word) => word === 'if' || word === 'unless');
  const line = (end < 0 ? words : words.slice(0, end)).map((word) => word.replaceAll(/\s/g, '_') || '""').join(' ');
  return FORMS.every(([start, rest]) => !start.test(line) || rest.test(line.replace(start, '')));
}

const OPTION_VALUES: ReadonlyMap<string, RegExp> = new Map([
  ['verify', /^(?:none|optional|required)$/],
  ['ssl-min-ver', /^(?:SSLv3|TLSv1\.[0-3])$/],
  ['proto', /^(?:h1|h2|fcgi|none|quic)$/],
]);

/** Checks the value of an option of `bind` or `server`. */
export const hasKnownValue = ({ keyword, value }: Option): boolean => OPTION_VALUES.get(keyword)?.test(value) ?? true;
