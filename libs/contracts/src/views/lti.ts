import { z } from 'zod';
import { ErrorSummary, Timestamp } from './common.js';

export const LtiPlatformView = z.object({
  name: z.string(),
  kind: z.enum(['moodle', 'canvas']),
  url: z.string(),
  issuer: z.string(),
  clientId: z.string(),
  courses: z.int().describe('The number of linked courses'),
});
export type LtiPlatformView = z.infer<typeof LtiPlatformView>;

export const LtiLinkView = z.object({
  platform: z.string(),
  title: z.string().describe("The course's title on the platform"),
  syncedAt: Timestamp.nullable().describe("When the platform's roster was last applied"),
  syncError: ErrorSummary.nullable().describe('Why the last attempt to apply the roster failed'),
  notEnrolled: z
    .array(z.object({ name: z.string(), error: ErrorSummary }))
    .describe("The platform's students who have no DRVM in the course yet"),
  unsentMarks: z
    .array(z.object({ assignment: z.string(), user: z.string(), error: ErrorSummary.nullable() }))
    .describe('The marks that the gradebook does not have yet'),
});
export type LtiLinkView = z.infer<typeof LtiLinkView>;

export const LtiLaunchView = z.object({
  platform: z.string(),
  title: z.string().describe("The course's title on the platform"),
  person: z.string().describe('The name of the person who launched it, as the platform gives it'),
});
export type LtiLaunchView = z.infer<typeof LtiLaunchView>;

export const LtiNextView = z.object({ path: z.string().describe('The page of the portal to open next') });
export type LtiNextView = z.infer<typeof LtiNextView>;
