/** Schema and validation of the settings that say which problems are reported, and to which webhooks. */
import Type from 'typebox';
import type { ErrorDetail } from '../errors.ts';
import { LEVEL_OF } from '../feature-levels.ts';
import { closed, type CompleteStatic, ID_PATTERN, oneOf } from './language/build.ts';

const WEBHOOKS_MAX_COUNT = 8;
const MUTED_MAX_COUNT = 100;

export const WEBHOOK_FORMATS = ['json', 'slack', 'ntfy', 'heartbeat'] as const;

const WebhookSchema = closed({
  format: oneOf(
    WEBHOOK_FORMATS,
    'Plain JSON, an incoming webhook of Slack, a topic of ntfy, or a URL that is called each minute while all is well.',
    { heartbeat: LEVEL_OF.heartbeats },
  ),
  // The schema has no pattern, because its error would quote a URL that was given by mistake.
  urlSecret: Type.String({ description: 'The name of the secret that contains the URL. It also names the webhook.' }),
});

export const WebhooksSchema = Type.Array(WebhookSchema, {
  maxItems: WEBHOOKS_MAX_COUNT,
  description: 'The webhooks that get a message when a problem has lasted a moment, and when it ends.',
});

export type WebhookConfig = CompleteStatic<typeof WebhookSchema>;

export const MutedProblemsSchema = Type.Array(Type.String({ maxLength: 512 }), {
  maxItems: MUTED_MAX_COUNT,
  description:
    'Problems that count as planned, and so send no message: each is a code, or `CODE:SUBJECT`. `site-failing:HOST` also covers the pools that only muted sites use. Muting does not end a problem that was already announced.',
});

/** Checks the references to secrets. Paths are relative to the settings. */
export function webhookErrors(webhooks: readonly WebhookConfig[], hasSecret: (name: string) => boolean): ErrorDetail[] {
  return webhooks.flatMap(({ urlSecret }, at) => {
    const path = `notify[${at}].urlSecret`;
    if (!new RegExp(ID_PATTERN).test(urlSecret))
      return { path, message: 'must be the name of a secret; store the URL with `flotilla secrets set NAME`' };
    const first = webhooks.findIndex((other) => other.urlSecret === urlSecret);
    if (first < at) return { path, message: `"${urlSecret}" is already used by notify[${first}]` };
    return hasSecret(urlSecret) ? [] : { path, message: `there is no secret "${urlSecret}"` };
  });
}
