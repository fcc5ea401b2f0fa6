export { DrvsClient, type DrvsClientOptions, OperationFailed } from './client.js';
export type { AnswerOf, BodyOf, ItemOf, ListPath, Method, Paths, QueryOf } from './paths.js';
export * from './problem.js';
export * from './retry.js';
export * from './routes.js';
export { linesIn, type ServerSentEvent, serverSentEvents } from './server-sent-events.js';
