import { graphql } from './document';

export const SettingsQuery = graphql(`
  query Settings {
    settings {
      key
      value
      isDefault
      about
    }
  }
`);

export const SetSettingMutation = graphql(`
  mutation SetSetting($key: String!, $value: String!, $base: String) {
    setSetting(key: $key, value: $value, base: $base) {
      key
      mailTest {
        recipient
        error
      }
    }
  }
`);

export const UnsetSettingMutation = graphql(`
  mutation UnsetSetting($key: String!) {
    unsetSetting(key: $key) {
      key
    }
  }
`);
