import { z } from 'zod';

export const TextFileView = z
  .object({
    path: z.string(),
    size: z.number(),
    encoding: z.enum(['utf-8', 'utf-16le', 'utf-16be', 'windows-1252', 'binary']).describe('As detected'),
    text: z.string().describe('With its byte order mark and line ends; empty for a binary file'),
    isTruncated: z.boolean().describe('The text is only the beginning of the file'),
    version: z.string().nullable().describe('To pass when saving; null if the file cannot be edited'),
  })
  .describe('A file of a DRVM, decoded as text');
export type TextFileView = z.infer<typeof TextFileView>;
