import { createParser, type EventSourceMessage } from 'eventsource-parser';

/** One event of a stream; its id is that of the last one that had any. */
export interface ServerSentEvent {
  id: string | null;
  data: string;
}

/** The events in the lines of a text/event-stream. */
export async function* serverSentEvents(lines: AsyncIterable<string>): AsyncGenerator<ServerSentEvent> {
  let id: string | null = null;
  const parsed: EventSourceMessage[] = [];
  const parser = createParser({ onEvent: (event) => parsed.push(event) });
  for await (const line of lines) {
    parser.feed(`${line}\n`);
    for (const event of parsed.splice(0)) {
      id = event.id ?? id;
      yield { id, data: event.data };
    }
  }
}

/** The lines of a stream of bytes; what stands after the last end of line is cut off, and is not given. */
export async function* linesIn(bytes: AsyncIterable<Uint8Array>): AsyncGenerator<string> {
  const decoder = new TextDecoder();
  let rest = '';
  for await (const piece of bytes) {
    const lines = (rest + decoder.decode(piece, { stream: true })).split('\n');
    rest = lines.pop() ?? '';
    yield* lines;
  }
}
