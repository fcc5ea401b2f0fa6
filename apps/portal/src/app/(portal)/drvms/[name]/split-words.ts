/** Arguments as a shell would split them: blanks part words, quotes keep them together. */
export function splitWords(line: string): string[] {
  return [...line.matchAll(/"([^"]*)"|'([^']*)'|(\S+)/g)].map(
    ([, double, single, bare]) => double ?? single ?? bare ?? '',
  );
}

/** A command line as a program and its arguments. One that needs a shell, for a pipe or a variable, gets one. */
export function commandOf(line: string): { program: string; args: string[] } {
  const [program = '', ...args] = splitWords(line);
  const isPlain = /^[\w ./=:,+@%-]*$/.test(line) && !program.includes('=');
  return isPlain ? { program, args } : { program: 'sh', args: ['-c', line] };
}
