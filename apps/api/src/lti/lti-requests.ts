import { LtiPlatformView } from '@drvs/contracts';
import { z } from 'zod';

const LOOPBACK = /^(localhost|127\.0\.0\.1|\[::1\])$/;

export function isSecureUrl(text: string): boolean {
  const url = URL.parse(text);
  return url?.protocol === 'https:' || (url?.protocol === 'http:' && LOOPBACK.test(url.hostname));
}

/** It ends the names of the platform's accounts, as in ana@moodle. */
export const PlatformName = z.object({
  name: z
    .string()
    .regex(
      /^[a-z]([a-z0-9-]{0,28}[a-z0-9])?$/,
      'expected up to 30 of the characters a-z, 0-9 and -, beginning with a letter',
    ),
});

export const PlatformSettings = z
  .strictObject({
    kind: LtiPlatformView.shape.kind,
    url: z
      .string()
      .max(500)
      .refine(
        (url) => isSecureUrl(url) && !/[?#@\s]/.test(url),
        'expected the https address of the site, such as https://campus.example.org',
      )
      .describe("The site's address, without the path of a page"),
    clientId: z.string().trim().min(1).max(255).describe('The client ID that the platform has given to DRVS'),
    issuer: z
      .string()
      .min(1)
      .max(500)
      .optional()
      .describe('Default: the address of a Moodle site, and https://canvas.instructure.com for Canvas'),
  })
  .meta({ example: { kind: 'moodle', url: 'https://campus.example.org', clientId: 'Xq3v8LrT0aZk2Pd' } });
export type PlatformSettings = z.infer<typeof PlatformSettings>;

export const LaunchTicket = z.strictObject({
  ticket: z.string().max(100).describe('The value of the cookie that a launch has left in the browser'),
});
export type LaunchTicket = z.infer<typeof LaunchTicket>;
