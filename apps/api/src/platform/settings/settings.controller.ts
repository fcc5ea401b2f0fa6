import { SettingView } from '@drvs/contracts';
import { Delete, Get, Param, Put } from '@nestjs/common';
import { z } from 'zod';
import type { Actor } from '../access/actor.js';
import { CurrentActor } from '../access/current-actor.js';
import { ParsedBody } from '../http/zod.pipe.js';
import { Endpoint, listResponse, RestController } from '../openapi/endpoint.js';
import { SettingsService } from './settings.service.js';

const NewValue = z.strictObject({ value: z.unknown() });
type NewValue = z.infer<typeof NewValue>;

@RestController('api/v1/settings', 'settings')
export class SettingsController {
  constructor(private readonly settings: SettingsService) {}

  @Get()
  @Endpoint({ summary: 'List the settings and their current values', response: listResponse(SettingView) })
  async list(@CurrentActor() actor: Actor): Promise<{ items: SettingView[] }> {
    return { items: await this.settings.list(actor) };
  }

  @Put(':key')
  @Endpoint({ summary: 'Change a setting', response: SettingView, idempotent: true })
  set(
    @CurrentActor() actor: Actor,
    @Param('key') key: string,
    @ParsedBody(NewValue) { value }: NewValue,
  ): Promise<SettingView> {
    return this.settings.set(actor, key, value);
  }

  @Delete(':key')
  @Endpoint({ summary: 'Reset a setting to its default', response: SettingView, idempotent: true })
  unset(@CurrentActor() actor: Actor, @Param('key') key: string): Promise<SettingView> {
    return this.settings.unset(actor, key);
  }
}
