import type { LtiPlatform } from '../gen/client.js';

const PATHS = {
  moodle: { authorization: '/mod/lti/auth.php', token: '/mod/lti/token.php', keys: '/mod/lti/certs.php' },
  canvas: {
    authorization: '/api/lti/authorize_redirect',
    token: '/login/oauth2/token',
    keys: '/api/lti/security/jwks',
  },
} as const;

export const endpointOf = ({ kind, url }: LtiPlatform, endpoint: keyof typeof PATHS.moodle): URL =>
  new URL(url + PATHS[kind as keyof typeof PATHS][endpoint]);
