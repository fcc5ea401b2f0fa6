import { MailTestView, SettingView, SiteView } from '@drvs/contracts';
import { Args, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../access/actor.js';
import { Changer, Reader } from '../graphql/current-actor.js';
import { jsonText, objectType } from '../graphql/derived-types.js';
import { BASE_ARGUMENT } from '../graphql/merge-edits.js';
import { parseJson } from '../http/valid-input.js';
import { SettingsService } from './settings.service.js';
import { SiteService } from './site.service.js';

const Site = objectType('Site', SiteView);
export const MailTest = objectType('MailTest', MailTestView);
const Setting = objectType('Setting', SettingView.extend({ value: jsonText('The value without secrets') }));
type Setting = InstanceType<typeof Setting>;

@Resolver()
export class SettingsResolver {
  constructor(
    private readonly settings: SettingsService,
    private readonly notices: SiteService,
  ) {}

  @Query(() => Site)
  site(@Reader() actor: Actor): Promise<SiteView> {
    return this.notices.show(actor);
  }

  @Query(() => [Setting], { name: 'settings' })
  async settingList(@Reader() actor: Actor): Promise<Setting[]> {
    return (await this.settings.list(actor)).map(settingObject);
  }

  @Mutation(() => Setting, { description: 'The value in JSON' })
  async setSetting(
    @Changer() actor: Actor,
    @Args('key') key: string,
    @Args('value') value: string,
    @Args('base', { type: () => String, ...BASE_ARGUMENT }) base?: string | null,
  ): Promise<Setting> {
    const edited = parseJson(value, 'value');
    return settingObject(
      await this.settings.set(actor, key, edited, base ? parseJson(base, 'base') : undefined),
    );
  }

  @Mutation(() => Setting, { description: 'Resets a setting to its default' })
  async unsetSetting(@Changer() actor: Actor, @Args('key') key: string): Promise<Setting> {
    return settingObject(await this.settings.unset(actor, key));
  }
}

const settingObject = ({ value, ...view }: SettingView): Setting => ({
  ...view,
  value: JSON.stringify(value),
});
