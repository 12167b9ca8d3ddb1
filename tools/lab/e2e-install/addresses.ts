/** What the suites of several network shapes ask about addresses. */
import { until } from '../src/until.ts'
import type { GuideLab } from './guide.ts'

/** Runs a script that must fail, and gives all its output. */
export const refusalOf = ({ sh }: GuideLab, machine: string, script: string): Promise<string> =>
  sh(machine, `if (${script}) 2>&1; then exit 1; fi`)

/** Waits until `list-machines` on m1 shows these addresses, in the order of the machines. */
export const untilListedAt = ({ sh }: GuideLab, addresses: readonly string[]): Promise<string> =>
  until(() => sh('m1', 'fleetctl list-machines --no-legend --fields ip 2>&1 || true'), {
    what: `machines at ${addresses.join(', ')}`,
    timeoutMs: 60_000,
    is: (list) => list === `${addresses.join('\n')}\n`,
  })

/** Lets root on `client` log in to `server`. Returns a fleetctl command line that uses this. */
export async function openSsh({ sh }: GuideLab, client: string, server: string): Promise<string> {
  const key = await sh(client, "mkdir -p .ssh; ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519; cat .ssh/*.pub")
  await sh(
    server,
    `echo '${key}' > /etc/ssh/lab.pub; echo 'AuthorizedKeysFile /etc/ssh/lab.pub' > /etc/ssh/sshd_config.d/lab.conf
    ssh-keygen -A; mkdir -p /run/sshd; systemd-run --quiet /usr/sbin/sshd -D`,
  )
  await until(() => sh(server, 'ss -Hltn sport = 22'), { what: 'sshd', is: (sockets) => sockets.includes('[::]:22') })
  return 'HOME=/root fleetctl --ssh-username root --strict-host-key-checking=false'
}
