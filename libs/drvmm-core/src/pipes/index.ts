/** RPC frames over stream sockets. */
export { collectBuffersCheaply } from './buffer-collection.js';
export { connectSocket, SocketPipe, withSocketPath } from './unix-socket-pipe.js';
