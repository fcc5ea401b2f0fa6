/** RPC frames over stream sockets. */
export { connectSocket, SocketPipe, withSocketPath } from './unix-socket-pipe.js';
