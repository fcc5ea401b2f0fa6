import { MAX_JOB_SCRIPT_BYTES } from '@drvs/contracts';
import { JobError } from '../jobs/job-error.js';

const BYTE_ORDER_MARKS = ['efbbbf', 'fffe', 'feff'];

/** @returns the words of the directives before the first command. @throws JobError for a script that could not run */
export function directivesOf(script: Buffer, prefix = /^#(SBATCH|SLURM\s)/): string[] {
  const problem = problemOf(script);
  if (problem) throw new JobError(problem);
  const words: string[] = [];
  for (const [index, line] of script.toString().split('\n').entries()) {
    if (!/^\s*(#|$)/.test(line)) break;
    if (prefix.test(line)) for (const word of wordsIn(line.replace(prefix, ''), index + 1)) words.push(word);
  }
  return words;
}

function problemOf(script: Buffer): string | undefined {
  if (script.length === 0) return 'Batch script is empty!';
  if (script.length > MAX_JOB_SCRIPT_BYTES)
    return `Batch script is larger than ${MAX_JOB_SCRIPT_BYTES / 1_024} KiB. Move its data to a file.`;
  if (BYTE_ORDER_MARKS.some((mark) => script.toString('hex', 0, 3).startsWith(mark)))
    return 'Batch script begins with a byte-order mark. Save it as UTF-8 without one, or run dos2unix on it.';
  if (script.toString('latin1', 0, 2) !== '#!')
    return 'This does not look like a batch script.  The first\nline must start with #! and an interpreter, such as #!/bin/bash';
  if (script.includes(0)) return 'Batch script contains a zero byte. Save it as UTF-8 text.';
  if (script.includes('\r\n'))
    return 'Batch script contains DOS line breaks (\\r\\n)\nConvert them with dos2unix.';
  if (/^[^\n]*\r/.test(script.toString('latin1')))
    return 'Batch script has CR line breaks (\\r). Convert them with mac2unix.';
  return undefined;
}

/** Quotes and backslashes work as in a shell, but nothing is expanded, and any other `#` begins a comment. */
function wordsIn(text: string, line: number): string[] {
  const words: string[] = [];
  let isInWord = false;
  for (const [piece, double, single, escaped] of text.matchAll(
    /"((?:\\.|[^"\\])*)"|'([^']*)'|\\(.)|[^\s"'\\#]+|./gs,
  )) {
    if (piece === '#') break;
    if (piece === '"' || piece === "'") throw new JobError(`line ${line}: Unmatched \`${piece}\``);
    if (/^[^\S \t]$/.test(piece))
      throw new JobError(`line ${line}: a directive has a no-break space or another special one. Retype it.`);
    const isBlank = piece === ' ' || piece === '\t';
    if (!isBlank)
      words.push(
        (isInWord ? words.pop() : '') + (double?.replace(/\\(.)/g, '$1') ?? single ?? escaped ?? piece),
      );
    isInWord = !isBlank;
  }
  return words;
}
