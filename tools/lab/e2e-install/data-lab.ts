/** What the tests of backups share: a cluster with restic, whose first machine keeps the store and the repositories. */
import type { EngineChoice } from '../src/plain-machines.ts'
import { until } from '../src/until.ts'
import { type ClusterShape, type GuideLab, installPackages, openPackagedCluster } from './guide.ts'

/** The machines that run the units. */
export const workers = ['m2', 'm3'] as const

/** The secret of an application whose repository is reached by sftp, by default on `m1`. */
export const resticEnvironment = (application: string, password = 'correct#horse', host = '172.30.0.11'): string =>
  `RESTIC_REPOSITORY=sftp:${host}:/home/restic/${application}\nRESTIC_PASSWORD=${password}\n`

/** Starts the server of the repositories. It does not survive a reboot. */
export const startRepository = 'mkdir -p /run/sshd; systemd-run --quiet --unit repository /usr/sbin/sshd -D'

/** Lets a machine that has the key of the clients serve repositories. */
export const serveRepositories = `ssh-keygen -y -f /etc/ssh/restic > /etc/ssh/restic.pub
  echo 'AuthorizedKeysFile /etc/ssh/restic.pub' > /etc/ssh/sshd_config.d/restic.conf
  mkdir -p /home/restic; ${startRepository}`

/** Installs restic and these Debian packages on all machines, sets up their names, and serves repositories on `server`. */
export async function prepareDataMachines(cluster: GuideLab, server: string, packages: readonly string[]) {
  const { lab, sh } = cluster
  const machines = lab.machines.map(({ name }) => name)
  const withoutDefaultDatabase =
    'mkdir /etc/postgresql-common; echo create_main_cluster = false > /etc/postgresql-common/createcluster.conf'
  for (const machine of machines) await sh(machine, withoutDefaultDatabase)
  await installPackages(cluster, machines, 'restic', ...packages)
  const key = await sh(
    server,
    `ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/restic; cat /etc/ssh/restic; ${serveRepositories}`,
  )
  const settings =
    'IdentityFile /etc/ssh/restic\nStrictHostKeyChecking no\nLogLevel ERROR\nKexAlgorithms curve25519-sha256'
  await Promise.all(
    machines.map((machine) =>
      sh(
        machine,
        `(umask 077; printf %s '${key}' > /etc/ssh/restic); echo '${settings}' > /etc/ssh/ssh_config.d/restic.conf
        echo 'nameserver 172.30.0.1' > /etc/resolv.conf; fleetctl names setup`,
      ),
    ),
  )
}

/** By default three machines with podman, restic and these Debian packages. `m1` is cordoned. */
export async function openDataCluster(
  packages: readonly string[] = [],
  engine: EngineChoice = 'podman',
  size: Pick<ClusterShape, 'members' | 'agents'> = { members: 1, agents: 2 },
): Promise<GuideLab> {
  const cluster = await openPackagedCluster({ ...size, engine })
  try {
    await prepareDataMachines(cluster, 'm1', packages)
    await cluster.sh('m1', 'fleetctl secret init; fleetctl cordon node1')
    return cluster
  } catch (error) {
    await cluster[Symbol.asyncDispose]()
    throw error
  }
}

/** Writes files below /home, which survives a power cut. */
export const writeFiles = ({ sh }: GuideLab, machine: string, files: Readonly<Record<string, string>>) =>
  sh(
    machine,
    Object.entries(files)
      .map(
        ([path, text]) =>
          `mkdir -p "$(dirname /home/${path})"; cat > /home/${path} <<'END_OF_FILE'\n${text.trim()}\nEND_OF_FILE`,
      )
      .join('\n'),
  )

/** Runs a script in /home of `m1`, and gives its exit code and all its output. */
export async function attempt({ lab }: GuideLab, script: string, machine = 'm1') {
  const { code, stdout } = await lab.exec(machine, ['bash', '-ec', `exec 2>&1; cd /home\n${script}`], {
    timeoutMs: 300_000,
  })
  return { code, output: stdout }
}

/** Waits until a script succeeds on a machine, and gives its output. */
export const untilSucceeds = ({ sh }: GuideLab, machine: string, script: string): Promise<string> =>
  until(() => sh(machine, script), { what: `${machine}: ${script}`, is: () => true, timeoutMs: 120_000 })
