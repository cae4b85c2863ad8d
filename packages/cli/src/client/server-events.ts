/** Parses a stream of server-sent events (`text/event-stream`). */

export interface ServerEvent {
  readonly event: string;
  readonly data: string;
  readonly id: string;
}

export async function* parseEvents(chunks: AsyncIterable<string>): AsyncGenerator<ServerEvent> {
  let rest = '';
  for await (const chunk of chunks) {
    const blocks = (rest + chunk).split('\n\n');
    rest = blocks.pop() ?? '';
    for (const block of blocks) {
      const fields: Record<string, string> = {};
      for (const line of block.split('\n')) {
        const colon = line.indexOf(':');
        if (colon > 0) fields[line.slice(0, colon)] = line.slice(colon + 1).trimStart();
      }
      const { event = 'message', data = '', id = '' } = fields;
      if (data !== '' || id !== '') yield { event, data, id };
    }
  }
}
