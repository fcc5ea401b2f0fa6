import { graphql } from './document';

export const FilesQuery = graphql(`
  query Files($drvm: ID!, $path: String!) {
    files(drvm: $drvm, path: $path) {
      path
      kind
      size
      modifiedAt
      mode
      target
      owner
      group
      isOwn
      isReadOnly
    }
  }
`);

export const FileQuery = graphql(`
  query File($drvm: ID!, $path: String!) {
    file(drvm: $drvm, path: $path) {
      kind
      owner
      isOwn
      isReadOnly
    }
  }
`);

export const SetFileModeMutation = graphql(`
  mutation SetFileMode($drvm: ID!, $path: String!, $mode: String!, $recursive: Boolean!) {
    setFileMode(drvm: $drvm, path: $path, mode: $mode, recursive: $recursive) {
      skipped
    }
  }
`);

export const TextFileQuery = graphql(`
  query TextFile($drvm: ID!, $path: String!) {
    textFile(drvm: $drvm, path: $path) {
      encoding
      text
      isTruncated
      version
    }
  }
`);

export const SaveTextFileMutation = graphql(`
  mutation SaveTextFile($drvm: ID!, $path: String!, $text: String!, $version: String!) {
    saveTextFile(drvm: $drvm, path: $path, text: $text, version: $version) {
      version
    }
  }
`);

export const ProjectFoldersQuery = graphql(`
  query ProjectFolders($drvm: ID!) {
    projectFolders(drvm: $drvm) {
      name
      path
      project
      isOwn
      usedBytes
      allowedBytes
      problem
    }
  }
`);
