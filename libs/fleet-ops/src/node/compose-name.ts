/** A separate module, so that a bundler can keep the YAML parser out of the commands that only resolve names. */
export { readProjectName } from '@cluster/compose'
