/** Field types that several schemas share. */
import Type from 'typebox';
import { PORT_MAX } from '../../net/index.ts';
import { BODY_MAX_BYTES, DURATION_MAX_MS, RESPONSE_BODY_MAX_CHARS, TEXT_MAX_CHARS } from '../limits.ts';

export const durationMs = (minimum: number, description: string) =>
  Type.Integer({ minimum, maximum: DURATION_MAX_MS, description });

export const text = (description: string) => Type.String({ minLength: 1, maxLength: TEXT_MAX_CHARS, description });

export const portNumber = (description: string) => Type.Integer({ minimum: 1, maximum: PORT_MAX, description });

export const ratio = (description: string) => Type.Number({ minimum: 0, maximum: 1, description });

export const bodyBytes = (description: string) => Type.Integer({ minimum: 0, maximum: BODY_MAX_BYTES, description });

export const finalStatus = (description: string) => Type.Integer({ minimum: 200, maximum: 599, description });

/** The property must be named `body`, which allows line breaks in it. */
export const responseBody = (description: string) => Type.String({ maxLength: RESPONSE_BODY_MAX_CHARS, description });
