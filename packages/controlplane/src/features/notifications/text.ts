/** Bounds and cleans the texts of problems, which may quote clients and backends. */
import { type Problem, withoutPath } from '@flotilla/shared';

const FIELD_MAX_CHARS = 400;
/** Control characters, line separators, and the characters that change the direction of text. */
const UNPRINTABLE = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]+/gu;

/** Returns one line of valid Unicode. */
export function plainLine(text: string, maxChars = FIELD_MAX_CHARS): string {
  const clipped = text.length > maxChars ? `${text.slice(0, maxChars - 1)}…` : text;
  return clipped.replace(UNPRINTABLE, ' ').toWellFormed();
}

export function plainProblem(problem: Problem): Problem {
  const { id, code, severity, subject, since, summary, effect, next, causeId, awaits } = problem;
  return {
    id: plainLine(id),
    code,
    severity,
    subject: plainLine(subject),
    since,
    summary: plainLine(summary),
    effect: plainLine(effect),
    next: plainLine(next),
    causeId: causeId === null ? null : plainLine(causeId),
    ...(awaits && { awaits: awaits.map((kind) => plainLine(withoutPath(kind))) }),
  };
}
