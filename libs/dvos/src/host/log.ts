/** The agent's structured log. */
export interface HostLog {
  warn(message: string): void;
  warn(fields: object, message: string): void;
}
