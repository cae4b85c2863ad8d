/** Recognizes the messages that release 0.4.0 refuses and this version may repair. `repairs.test.ts` tests them. */
import type { Case, Message } from './cases.ts';
import type { Field } from './hpack.ts';

const CONTROL = /[^\0\t\r\n -~\x80-\xff]/;
const TOKEN = /^[-!#$%&'*+.^_`|~0-9a-z]+$/;
const NO_TRAILER = /^(connection|keep-alive|proxy-connection|transfer-encoding|upgrade|content-length)$/;

const fieldsOf = ({ interim, fields, trailers = [] }: Message): Field[] => [...interim.flat(), ...fields, ...trailers];
const isPadded = ([name, value]: Field) => !/^(:|host$|content-length$)/.test(name) && /^[ \t]|[ \t]$/.test(value);

function isRepairedResponse(response: Message): boolean {
  const { text, trailers = [] } = response;
  if (text !== undefined)
    return (
      (text.match(/(?<=\n)([^\n:]+:|[ \t]).*/g) ?? []).some((line) => CONTROL.test(line)) ||
      (text.match(/(?<=\nconnection[ \t]*:).*(\r?\n[ \t].*)*/gi) ?? []).some(
        (value) => !/^[ \t]*[-\w]*(, [-\w]+)*[ \t]*$/.test(value),
      ) ||
      /\n0+\b.*\r\n(.+\r\n)*(content-length|transfer-encoding):/i.test(text)
    );
  return (
    fieldsOf(response).some(
      ([name, value]) => isPadded([name, value]) || CONTROL.test(value) || (name === 'te' && value !== 'trailers'),
    ) || trailers.some(([name]) => NO_TRAILER.test(name) || !(name.startsWith(':') || TOKEN.test(name)))
  );
}

export const isRepaired = ({ kind, requests, response }: Case): boolean =>
  kind === 'odd response'
    ? isRepairedResponse(response)
    : requests.some((each) => each.text === undefined && fieldsOf(each).some(isPadded));
