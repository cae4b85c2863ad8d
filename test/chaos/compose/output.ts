/** Prints the timeline and the verdict within 100 columns. */

const LINE = /.{1,100}(?= |$)|.{100}/gm;

export function print(text: string): void {
  console.log((text.match(LINE) ?? []).join('\n'));
}

export function printRow(time: string, event: string, counts: readonly (string | number)[]): void {
  print(`${time.padStart(7)}  ${event.padEnd(62)}${counts.map((count) => String(count).padStart(9)).join('')}`);
}
