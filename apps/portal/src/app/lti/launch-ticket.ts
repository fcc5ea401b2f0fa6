import { cookies } from 'next/headers';

/** A ticket in a URL could be sent to somebody else, who would then connect a stranger to their account. */
export const launchTicket = async (): Promise<string> =>
  (await cookies()).get('__Host-drvs_lti')?.value ?? '';
