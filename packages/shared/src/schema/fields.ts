/** Field types that the listener and pool schemas share. */
import Type from 'typebox';
import { DURATION_MAX_MS, TEXT_MAX_CHARS } from './limits.ts';

export const durationMs = (minimum: number, description: string) =>
  Type.Integer({ minimum, maximum: DURATION_MAX_MS, description });

export const text = (description: string) => Type.String({ minLength: 1, maxLength: TEXT_MAX_CHARS, description });
