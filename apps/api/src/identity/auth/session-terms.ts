import type { SettingsService } from '../../platform/settings/settings.service.js';

/** A session not used for this long ends. */
export const SESSION_IDLE_MS = 12 * 3_600_000;

interface SessionTimes {
  method: string;
  createdAt: Date;
  /** When it ends unless it is used before. */
  expiresAt: Date;
}

export async function lifetimeMs(settings: SettingsService): Promise<number> {
  return (await settings.get('signIn.sessionHours')) * 3_600_000;
}

export async function needsTotp(settings: SettingsService, role: string): Promise<boolean> {
  return (role === 'supra-admin' || role === 'tenant-admin') && settings.get('signIn.adminsNeedTotp');
}

/** By the settings of now, so that tightening them also ends sessions that are open. */
export async function isLive(
  settings: SettingsService,
  session: SessionTimes,
  role: string,
): Promise<boolean> {
  const endMs = Math.min(
    session.expiresAt.getTime(),
    session.createdAt.getTime() + (await lifetimeMs(settings)),
  );
  return endMs > Date.now() && !(session.method === 'password' && (await needsTotp(settings, role)));
}
