/** Plans users, passwords and SSH keys. docs/rules/cloud-config.md §8. */
import type { CloudConfig, User } from './fields.ts'
import type { ProvisioningStep } from './step.ts'

/**
 * @param existing the users that the machine already has; only their passwords and keys are changed
 * @param label the label under which keys are stored, so that a later run replaces them
 */
export function planUsers(
  { users = [], ssh_authorized_keys: coreKeys = [] }: CloudConfig,
  existing: Iterable<string>,
  label: string,
): readonly ProvisioningStep[] {
  const known = new Set(existing)
  const steps = users.flatMap((user) => {
    const { name } = user
    if (name === undefined) return []
    const isNew = !known.has(name)
    known.add(name)
    return [
      ...(isNew ? [{ kind: 'add-user', user: name, arguments: addArguments(user, name) } as const] : []),
      // The hash is not passed to useradd, because other users can read its arguments.
      ...(user.passwd === undefined ? [] : [{ kind: 'set-password', user: name, hash: user.passwd } as const]),
      ...keySteps(name, label, user.ssh_authorized_keys),
      ...importSteps(user, name, label),
    ]
  })
  return [...steps, ...keySteps('core', label, coreKeys)]
}

function addArguments(user: User, name: string): readonly string[] {
  const option = (flag: string, value: string | undefined): readonly string[] =>
    value === undefined ? [] : [flag, value]
  return [
    // `*` disables password login but, unlike `!`, still allows SSH keys.
    ...['--password', '*'],
    ...option('--comment', user.gecos),
    ...option('--home-dir', user.homedir),
    user.no_create_home === true ? '--no-create-home' : '--create-home',
    ...option('--gid', user.primary_group),
    ...option('--groups', user.groups?.join(',')),
    ...(user.no_user_group === true ? ['--no-user-group'] : []),
    ...(user.system === true ? ['--system'] : []),
    ...(user.no_log_init === true ? ['--no-log-init'] : []),
    ...option('--shell', user.shell),
    name,
  ]
}

const keySteps = (user: string, label: string, keys: readonly string[] = []): readonly ProvisioningStep[] =>
  keys.length === 0 ? [] : [{ kind: 'authorize-keys', user, label, keys: keys.map((key) => key.trim()) }]

function importSteps(user: User, name: string, label: string): readonly ProvisioningStep[] {
  const { coreos_ssh_import_github: account, coreos_ssh_import_github_users: accounts = [] } = user
  const url = user.coreos_ssh_import_url
  const fromGitHub = [account ?? '', ...accounts]
    .filter((login) => login !== '')
    .map((login) => ({
      label: `github-${login}`,
      url: `https://api.github.com/users/${encodeURIComponent(login)}/keys`,
    }))
  const sources = url === undefined ? fromGitHub : [...fromGitHub, { label: `${label}-${name}`, url }]
  return sources.map((source) => ({ kind: 'import-keys', user: name, ...source }))
}
