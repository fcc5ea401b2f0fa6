/** What this browser keeps for its user, and the server needs to make the page as it will be. */
export const LOCALE_COOKIE = 'drvs-locale';
export const ZONE_COOKIE = 'drvs-zone';
export const FIRST_STEPS_COOKIE = 'drvs-first-steps';
export const SETUP_COOKIE = 'drvs-setup';

export function remember(name: string, value: string): void {
  // biome-ignore lint/suspicious/noDocumentCookie: the server reads it on the next request; the Cookie Store API is not everywhere
  document.cookie = `${name}=${encodeURIComponent(value)}; path=/; max-age=31536000; samesite=lax${location.protocol === 'https:' ? '; secure' : ''}`;
}
