/** Manages systemd's symlinks to our unit files. All are runtime links, which a reboot removes. */
import { SystemdError } from '@cluster/unit-manager'
import { noSuchUnit } from './bus-errors.ts'
import { installSection } from './install-section.ts'
import type { SystemdClient } from './systemd-client.ts'

export type UnitLinks = {
  /** Links the file into systemd's load path, and enables the unit if it has an [Install] section. */
  readonly enable: (name: string, path: string, text: string) => Promise<void>
  /** Removes all symlinks of the unit. */
  readonly disable: (name: string) => Promise<unknown>
}

export function createUnitLinks({ call }: Pick<SystemdClient, 'call'>): UnitLinks {
  async function enable(name: string, path: string, text: string): Promise<void> {
    const files = { signature: 'asbb', body: [[path], true, true] }
    await call({ what: `linking ${name}`, member: 'LinkUnitFiles', ...files })
    if (installSection(text) === '') return
    const enabled = await call({ what: `enabling ${name}`, member: 'EnableUnitFiles', ...files })
    if (enabled?.[0] !== false) return
    throw new SystemdError('systemd/refused', `enabling ${name}: the unit carries no install information`, {
      hint: 'its [Install] section needs WantedBy=, RequiredBy=, Also= or Alias=, or must go',
    })
  }

  const disable = (name: string): Promise<unknown> =>
    call({
      what: `disabling ${name}`,
      member: 'DisableUnitFiles',
      signature: 'asb',
      body: [[name], true],
      ignoredErrors: [noSuchUnit],
    })

  return { enable, disable }
}
