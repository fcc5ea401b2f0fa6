/** A guest and its remote memory are listed as processes, but print nothing and take no signals. */
export const isProgram = ({ command }: { command: string }): boolean =>
  !/^\[(memory of )?guest\d+\]$/.test(command);
