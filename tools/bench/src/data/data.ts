/**
 * Claim: `move --with-data` of 1 GiB, of which 1 % has changed since the live pass, stops the unit for at most 1.3 times
 * what restic itself needs for the last pass and the restore. Three packaged machines share the host's clock and disk.
 */
import { execFileSync } from 'node:child_process'
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs'
import { basename, join } from 'node:path'
import { bringUpPlain, ensurePackage, labNames, takeDown } from '@cluster/lab'
import type { BenchContext } from '../bench.ts'
import { median } from '../statistics.ts'
import { table } from '../table.ts'

export const dataBenchCases = ['files', 'one-file'] as const

export type DataOptions = { readonly parts: readonly (typeof dataBenchCases)[number][]; readonly rounds: number }

type Shell = (machine: string, script: string) => Promise<string>

const directory = '/var/lib/bench'

/** The data is random, so nothing is compressed. restic reads a changed file in full, so the second layout is its worst case. */
const layouts = {
  files: {
    title: '1,024 files of 1 MiB, 10 rewritten',
    create: `head -c 1G /dev/urandom | split --bytes=1M --numeric-suffixes --suffix-length=4 - ${directory}/`,
    change: `for at in 0 1 2 3 4 5 6 7 8 9; do head -c 1M /dev/urandom > ${directory}/0\${at}00; done`,
  },
  'one-file': {
    title: 'one file, 10 MiB overwritten',
    create: `head -c 1G /dev/urandom > ${directory}/all`,
    change: `for at in 0 1 2 3 4 5 6 7 8 9; do
      dd if=/dev/urandom of=${directory}/all bs=1M count=1 seek=\${at}00 conv=notrunc status=none; done`,
  },
} as const

/** The unit changes its data when it is stopped, which is after the live pass, and notes when it has ended and begun. */
const unitText = `[Service]
ExecStartPre=/bin/sh -c 'date +%%s%%3N > /run/bench-started'
ExecStart=/bin/sleep infinity
ExecStop=/bin/sh /home/change.sh
ExecStopPost=/bin/sh -c 'date +%%s%%3N > /run/bench-stopped'
StateDirectory=bench
[X-Fleet]
MinReadySec=0
Backup=yearly
BackupMode=live`

const environment = 'RESTIC_REPOSITORY=sftp:172.30.0.11:/home/restic\nRESTIC_PASSWORD=benchmark'
const restic = `env ${environment.replace('\n', ' ')} RESTIC_CACHE_DIR=/var/cache/fleet-data restic --quiet`

export async function benchData({ parts, rounds }: DataOptions, { folder, say }: BenchContext): Promise<string> {
  const names = labNames(process.env, 'bench')
  const progress = { step: () => undefined, done: say }
  const downloads = mkdtempSync(join(folder, 'bench-data-'))
  try {
    const program = execFileSync('sh', ['-c', 'command -v restic'], { encoding: 'utf8' }).trim()
    for (const file of [program, ...(await ensurePackage(process.env, '0.1.0'))])
      copyFileSync(file, join(downloads, basename(file)))
    const lab = await bringUpPlain(names, { machines: 3, environment: process.env, downloads }, progress)
    const sh: Shell = (machine, script) => lab.run(machine, ['bash', '-ec', script], { timeoutMs: 600_000 })
    await setUp(sh)
    const rows: (readonly string[])[] = []
    let [from, to] = ['m2', 'm3']
    for (const part of parts) {
      const { title, create, change } = layouts[part]
      for (const machine of [from, to]) await sh(machine, `cat > /home/change.sh <<'END'\n${change}\nEND`)
      await sh(from, `rm -f ${directory}/*; ${create}`)
      const samples: { readonly ownMs: number; readonly resticMs: number }[] = []
      for (let round = 0; round < rounds; round++) {
        const resticMs = await timeRestic(sh, from, to)
        const ownMs = await timeMove(sh, from, to)
        say(`${title}: the move ${ownMs} ms, restic alone ${resticMs.toFixed(0)} ms`)
        samples.push({ ownMs, resticMs })
        ;[from, to] = [to, from]
      }
      const seconds = (all: readonly number[]): string => `${(median(all) / 1000).toFixed(1)} s`
      const ratios = samples.map(({ ownMs, resticMs }) => ownMs / resticMs)
      rows.push([
        title,
        seconds(samples.map(({ ownMs }) => ownMs)),
        seconds(samples.map(({ resticMs }) => resticMs)),
        `${median(ratios).toFixed(2)} (${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)})`,
      ])
    }
    const version = (await sh('m2', 'restic version')).split(' ', 2).join(' ')
    const heads = ['1 GiB as', 'the unit is stopped for', "restic's last pass and restore", 'ratio (limit 1.3)']
    return `**Medians of ${rounds} rounds, ${version}, repository by sftp**\n\n${table(heads, rows)}`
  } finally {
    await takeDown(names, progress)
    rmSync(downloads, { recursive: true, force: true })
  }
}

/** `m1` keeps the store and the repository. The unit begins on `m2`. */
async function setUp(sh: Shell): Promise<void> {
  const key = await sh(
    'm1',
    `ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/restic; cat /etc/ssh/restic
    echo 'AuthorizedKeysFile /etc/ssh/restic.pub' > /etc/ssh/sshd_config.d/restic.conf
    mkdir -p /run/sshd; systemd-run --quiet --unit repository /usr/sbin/sshd -D`,
  )
  for (const machine of ['m1', 'm2', 'm3']) {
    await sh(
      machine,
      `dpkg --install /root/download/cluster_*.deb; install /root/download/restic /usr/bin/restic
      (umask 077; printf %s '${key}' > /etc/ssh/restic)
      printf 'IdentityFile /etc/ssh/restic\\nStrictHostKeyChecking no\\nLogLevel ERROR\\n' > /etc/ssh/ssh_config.d/restic.conf`,
    )
  }
  await sh('m1', 'fleetctl cluster init; systemctl enable --now fleetd')
  const enroll = async (machine: string) => await sh(machine, await sh('m1', 'fleetctl token create | tail -n 1'))
  await enroll('m2')
  await sh(
    'm1',
    `mkdir /home/bench; cat > /home/bench/bench.service <<'END'\n${unitText}\nEND
    until fleetctl list-machines | grep -q node2; do sleep 1; done
    fleetctl cordon node1; fleetctl secret init; echo '${environment}' | fleetctl secret set --yes bench/restic.env
    fleetctl apply --yes /home/bench/`,
  )
  await enroll('m3')
  await sh('m1', 'until fleetctl list-machines | grep -q node3; do sleep 1; done')
}

/** The same work by hand: a live pass that is not timed, the change, the last pass, and a restore into an empty directory. */
async function timeRestic(sh: Shell, from: string, to: string): Promise<number> {
  const backup = `${restic} backup --host alone ${directory}`
  await sh(from, `${backup}; sh /home/change.sh; sync`)
  // As in a move, the new machine has the repository's index before the pause.
  await sh(to, `${restic} ls --no-lock --host alone latest > /dev/null`)
  const timed = async (machine: string, command: string): Promise<number> =>
    Number(await sh(machine, `began=$(date +%s%3N); ${command} >&2; echo $(($(date +%s%3N) - began))`))
  const totalMs =
    (await timed(from, backup)) +
    (await timed(to, `${restic} restore --no-lock --host alone --target /var/lib/alone latest`))
  await sh(to, 'rm -r /var/lib/alone; sync')
  return totalMs
}

/** The time from the end of the unit's process on one machine to its start on the other. */
async function timeMove(sh: Shell, from: string, to: string): Promise<number> {
  await sh('m1', `fleetctl move --yes --with-data bench.service ${to.replace('m', 'node')}`)
  const digest = `cd ${directory}; cat * | cksum`
  if ((await sh(from, digest)) !== (await sh(to, digest)))
    throw new Error(`the data on ${to} differs from that on ${from}`)
  await sh(from, `rm -r ${directory}; sync`)
  return Number(await sh(to, 'cat /run/bench-started')) - Number(await sh(from, 'cat /run/bench-stopped'))
}
