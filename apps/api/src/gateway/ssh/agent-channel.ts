/** ssh2 has the message that opens a channel to the client's agent, and no public method that sends it. */
import type { Connection, ServerChannel } from 'ssh2';

type OnOpen = (error: Error | undefined, channel: ServerChannel) => void;

interface Internals {
  _chanMgr: { add(onOpen: OnOpen): number };
  _protocol: { openssh_authAgent(channel: number, windowBytes: number, packetBytes: number): void };
}

/** ssh2 assumes these for each channel that it opens. */
const WINDOW_BYTES = 2 * 1024 * 1024;
const PACKET_BYTES = 32 * 1024;

export function openAgentChannel(client: Connection, onOpen: OnOpen): void {
  const { _chanMgr: channels, _protocol: protocol } = client as unknown as Internals;
  const channel = channels.add(onOpen);
  if (channel < 0) throw new Error('the connection has no free channel');
  protocol.openssh_authAgent(channel, WINDOW_BYTES, PACKET_BYTES);
}
