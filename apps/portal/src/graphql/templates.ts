import { graphql } from './document';

export const TemplatesQuery = graphql(`
  query Templates {
    templates {
      id
      name
      tenant
      description
      body
    }
  }
`);

export const CreateTemplateMutation = graphql(`
  mutation CreateTemplate($name: String!, $tenant: ID, $description: String, $body: String!) {
    createTemplate(name: $name, tenant: $tenant, description: $description, body: $body) {
      id
    }
  }
`);

export const ChangeTemplateMutation = graphql(`
  mutation ChangeTemplate($template: ID!, $description: String, $body: String) {
    changeTemplate(template: $template, description: $description, body: $body) {
      id
    }
  }
`);

export const DeleteTemplateMutation = graphql(`
  mutation DeleteTemplate($template: String!) {
    deleteTemplate(name: $template)
  }
`);

export const UseTemplateMutation = graphql(`
  mutation UseTemplate($template: String!, $name: String!, $tenant: String, $owner: String) {
    createDrvmFromTemplate(template: $template, name: $name, tenant: $tenant, owner: $owner) {
      drvm {
        id
        name
      }
    }
  }
`);
