/**
 * Three lab machines set up as for the fleetctl recordings: systemd, sshd, the user `core`, fleetd on its socket
 * and on port 49153, and an ssh-agent on the first.
 */
import {
  bringUpCluster,
  type Lab,
  labNames,
  programs,
  silentProgress,
  storeUrl,
  takeDown,
  waitForFleet,
} from '@cluster/lab/machines'

export type SshMachines = AsyncDisposable & {
  readonly lab: Lab
  /** The recordings' placeholders and their values in this lab. A value is listed before its substrings. */
  readonly templates: readonly (readonly [template: string, value: string])[]
}

/** The environment of the user on the first machine. */
export const userEnvironment = {
  HOME: '/root',
  FLEETCTL_SSH_TIMEOUT: '50',
  FLEETCTL_REQUEST_TIMEOUT: '50',
  LANG: 'C.UTF-8',
  SSH_AUTH_SOCK: '/run/agent.sock',
  // ssh asks the terminal, not stdin. This program shows the question, and types $ANSWER.
  SSH_ASKPASS: '/usr/local/sbin/answer',
  SSH_ASKPASS_REQUIRE: 'force',
}

/** Sets up the user's ssh-agent and prints the public key. Adds a stub `sudo`, because the machines have none. */
const personSetUp = `cd /usr/local/sbin
printf '#!/bin/sh\\nprintf %%s "$1" >&2; echo "$ANSWER"\\n' >answer
printf '#!/bin/sh\\nexec "$@"\\n' >sudo
chmod +x answer sudo
ssh-keygen -q -t ecdsa -N '' -f /run/key
ssh-agent -a "$SSH_AUTH_SOCK" >/dev/null
ssh-add -q /run/key
cat /run/key.pub`

/** Authorizes the public key $1, and prints the machine's host key. */
const machineSetUp = `useradd -m -s /bin/bash -G systemd-journal core
for home in /root /home/core; do mkdir -p $home/.ssh; echo "$1" >$home/.ssh/authorized_keys; touch $home/.hushlogin; done
printf '[Socket]\\nListenStream=/run/fleet.sock\\nListenStream=0.0.0.0:49153\\nSocketMode=0660\\nSocketGroup=core\\n' >/run/systemd/system/fleetd.socket
systemctl daemon-reload; systemctl stop fleetd; systemctl start fleetd.socket fleetd
ssh-keygen -q -t ecdsa -N '' -f /run/host-key
mkdir -p /run/sshd
systemd-run -q -p Type=notify /usr/sbin/sshd -D -h /run/host-key -o PasswordAuthentication=no -o KexAlgorithms=ecdh-sha2-nistp256
cat /run/host-key.pub`

/** Boots the three machines in a lab named `CLUSTER_LAB_NAME` (default: `vectors`). */
export async function openSshMachines(): Promise<SshMachines> {
  const names = labNames(process.env, 'vectors')
  const configuration = ['agent_ttl = "30s"', 'insecure_allow_network = true']
  const options = { machines: 3, programs, environment: process.env, ownerPid: process.pid, configuration }
  const interrupted = new AbortController()
  const booting = bringUpCluster(names, { ...options, store: 'kvd' }, silentProgress, interrupted.signal)
  let closing: Promise<void> | undefined
  const close = (): Promise<void> => {
    interrupted.abort()
    // A lab that does not come up removes itself.
    closing ??= booting.then(
      async () => void (await takeDown(names, silentProgress)),
      () => undefined,
    )
    return closing
  }
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => void close())
  try {
    const lab = await booting
    return { lab, templates: await setUp(lab), [Symbol.asyncDispose]: close }
  } catch (error) {
    await close()
    throw error
  }
}

async function setUp(lab: Lab): Promise<SshMachines['templates']> {
  const key = await lab.run('m1', ['sh', '-ec', personSetUp], { environment: userEnvironment })
  const bare = (publicKey: string): string => publicKey.split(' ')[1] ?? ''
  const ofMachines = await Promise.all(
    lab.machines.map(async ({ name, machineId, address }): Promise<SshMachines['templates']> => {
      const hostKey = await lab.run(name, ['sh', '-ec', machineSetUp, 'sh', key])
      return [
        [`{{${name}}}`, machineId],
        [`{{${name}.short}}`, machineId.slice(0, 8)],
        [`{{${name}.ip}}`, address],
        [`{{${name}.hostkey}}`, bare(hostKey)],
        [`{{${name}.fingerprint}}`, bare(await lab.run(name, ['ssh-keygen', '-lf', '/run/host-key']))],
      ]
    }),
  )
  await waitForFleet(lab)
  return [
    ...ofMachines.flat(),
    ['{{etcd}}', new URL(storeUrl).host],
    ['{{home}}', userEnvironment.HOME],
    ['{{otherkey}}', bare(key)],
  ]
}
