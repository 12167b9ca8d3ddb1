import { hostFacts, missingRequirements } from '@cluster/lab/machines'
import { type RecordedCase, recordedFiles, textIn } from '../recorded-cases.ts'
import { playOnMachines } from '../replay/machine-script.ts'
import { openSshMachines } from '../replay/ssh-machines.ts'
import type { Difference, VectorSet } from '../vector-set.ts'
import { deviationNotes, fleetScriptCases } from './fleet-api.ts'
import { fleetctlDeviations } from './fleetctl-deviations.ts'
import { fleetctlLabDeviations } from './fleetctl-lab-deviations.ts'

/** The scripts that need lab machines, because they use ssh, systemctl or journalctl. */
const onMachines: ReadonlySet<string> = new Set(['status-journal', 'ssh', 'ssh-known-hosts', 'tunnel', 'fd-forward'])

/** Scripts recorded from fleetctl 1.0, replayed against an in-process cluster. */
export const fleetctl: VectorSet = {
  name: 'fleetctl',
  cases: (folder) => fleetScriptCases(folder, fleetctlDeviations, (name) => onMachines.has(name)),
  notes: (folder) => [
    `the set fleetctl-lab plays what needs systemd and sshd: ${[...onMachines].join(', ')}`,
    'steps of fleetctl 0.11.8 are not played: they need that program',
    'deviation in all pages of help: they have words of our own, as they describe more commands and flags',
    ...deviationNotes(folder, fleetctlDeviations),
  ],
}

/** The fleetctl scripts that need systemd and sshd, replayed on lab machines. Needs root. */
export const fleetctlLab: VectorSet = {
  name: 'fleetctl-lab',
  recordedAs: fleetctl.name,
  cases: (folder) => {
    const wanted = recordedFiles(folder, ['name', 'steps']).flatMap(({ file, cases }) =>
      cases.filter((script) => onMachines.has(textIn(script, 'name'))).map((script) => ({ file, script })),
    )
    let played: ReturnType<typeof playAll> | undefined
    return wanted.map(({ file, script }, index) => ({
      name: `${file}: ${script['name']}`,
      run: async () => {
        played ??= playAll(wanted.map((one) => one.script))
        return (await played)[index] ?? []
      },
    }))
  },
  notes: (folder) => [
    "deviation in all questions and warnings about host keys: the system's ssh words them, and takes `yes` or `no` from the terminal",
    ...deviationNotes(folder, fleetctlLabDeviations),
  ],
  obstacles: () => missingRequirements(hostFacts()),
}

/** Boots the lab once, and replays the scripts on it in order. */
async function playAll(all: readonly RecordedCase[]): Promise<readonly (readonly Difference[])[]> {
  await using machines = await openSshMachines()
  const found: (readonly Difference[])[] = []
  for (const script of all) found.push(await playOnMachines(machines, script, fleetctlLabDeviations))
  return found
}
