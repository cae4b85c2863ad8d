/** A stateful server and a client of the Model Context Protocol, both from the official SDK, over streamable HTTP. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Client } from '@modelcontextprotocol/sdk/client/index.js';
import { StreamableHTTPClientTransport } from '@modelcontextprotocol/sdk/client/streamableHttp.js';
import { McpServer } from '@modelcontextprotocol/sdk/server/mcp.js';
import { StreamableHTTPServerTransport } from '@modelcontextprotocol/sdk/server/streamableHttp.js';
import type { Transport } from '@modelcontextprotocol/sdk/shared/transport.js';
import { ToolListChangedNotificationSchema } from '@modelcontextprotocol/sdk/types.js';
import { waitFor } from '@flotilla/shared/testing';

/** Keeps its sessions in memory. Its only tool returns the server's name. */
export class McpBackend {
  /** The requests for sessions that this server does not have. */
  unknownCount = 0;
  readonly name: string;
  readonly #sessions = new Map<string, StreamableHTTPServerTransport>();
  readonly #http = createServer((request, response) => void this.#handle(request, response));

  private constructor(name: string) {
    this.name = name;
  }

  static async start(name: string, port = 0): Promise<McpBackend> {
    const backend = new McpBackend(name);
    await once(backend.#http.listen(port, '127.0.0.1'), 'listening');
    return backend;
  }

  get address(): string {
    return `127.0.0.1:${(this.#http.address() as AddressInfo).port}`;
  }

  async #handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const id = request.headers['mcp-session-id'] as string | undefined;
    const transport = id === undefined ? await this.#newSession() : this.#sessions.get(id);
    if (transport !== undefined) return transport.handleRequest(request, response);
    this.unknownCount++;
    response.writeHead(404).end('Session not found');
  }

  async #newSession(): Promise<StreamableHTTPServerTransport> {
    const transport: StreamableHTTPServerTransport = new StreamableHTTPServerTransport({
      sessionIdGenerator: randomUUID,
      onsessioninitialized: (id) => void this.#sessions.set(id, transport),
    });
    const server = new McpServer({ name: this.name, version: '1' });
    server.registerTool('name', {}, () => {
      // This notification belongs to no request, so it travels on the session's GET stream.
      server.sendToolListChanged();
      return { content: [{ type: 'text', text: this.name }] };
    });
    await server.connect(transport as Transport);
    return transport;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#http.close().closeAllConnections();
    await Promise.all(this.#sessions.values().map((transport) => transport.close()));
  }
}

export class McpSession {
  readonly #client = new Client({ name: 'test', version: '1' });
  readonly #transport: StreamableHTTPClientTransport;
  #notificationsCount = 0;

  private constructor(send: typeof fetch) {
    this.#transport = new StreamableHTTPClientTransport(new URL('http://127.0.0.1/mcp'), { fetch: send });
    this.#client.setNotificationHandler(ToolListChangedNotificationSchema, () => void this.#notificationsCount++);
  }

  /** `send` must ignore the URL, and choose the node. */
  static async open(send: typeof fetch): Promise<McpSession> {
    const session = new McpSession(send);
    await session.#client.connect(session.#transport as Transport);
    return session;
  }

  get id(): string {
    return this.#transport.sessionId ?? '';
  }

  /** Returns the name of the session's server, once a notification has also arrived on the GET stream. */
  async server(): Promise<string> {
    const before = this.#notificationsCount;
    let name = await this.call();
    // The server drops a notification if the client has not opened the stream yet.
    const isNotified = async (): Promise<boolean> => {
      if (this.#notificationsCount === before) name = await this.call();
      return this.#notificationsCount > before;
    };
    await waitFor('a notification', isNotified, { everyMs: 5 });
    return name;
  }

  /** Calls the tool once, and returns the name of the server. */
  async call(): Promise<string> {
    const { content } = await this.#client.callTool({ name: 'name' });
    return (content as [{ text: string }])[0].text;
  }

  /** Ends the session on the server. */
  terminate(): Promise<void> {
    return this.#transport.terminateSession();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#client.close();
  }
}
