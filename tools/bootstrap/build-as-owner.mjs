/**
 * `node build-as-owner.mjs PROJECT…`: installs the packages and builds the projects. Under sudo it first becomes the
 * owner of the clone, who could otherwise neither build again nor delete the clone.
 */
import { accessSync, constants, statSync } from 'node:fs'
import { userInfo } from 'node:os'
import { build, ensurePackages, Refusal, repository, runMain } from './prepare.mjs'

await runMain(async () => {
  const { uid, gid } = statSync(repository)
  if (process.geteuid() === 0 && uid !== 0) becomeUser(uid, gid)
  if (!isWritable(repository)) {
    throw new Refusal(`this user cannot write to ${repository}, where the programs are built: use a clone of your own`)
  }
  await ensurePackages()
  await build(process.argv.slice(2))
})

function becomeUser(uid, gid) {
  process.setgroups([gid])
  process.setgid(gid)
  process.setuid(uid)
  // The npm that root has started exports the paths of root's cache and configuration.
  for (const name of ['npm_config_cache', 'npm_config_userconfig', 'XDG_CACHE_HOME']) delete process.env[name]
  process.env.HOME = findHome() ?? `${repository}/tmp/home`
}

/** The home of this user, if it can hold npm's cache. The owner of a clone in a container often has none. */
function findHome() {
  try {
    const { homedir } = userInfo()
    return isWritable(homedir) ? homedir : undefined
  } catch {
    return undefined
  }
}

function isWritable(path) {
  try {
    accessSync(path, constants.W_OK)
    return true
  } catch {
    return false
  }
}
