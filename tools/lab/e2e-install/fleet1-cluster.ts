/**
 * A running cluster as fleet 1.0 has it: its keys, and its unit files on the machines.
 *
 * The keys of `a.service`, `b.service`, `g.service`, the machines and the engine are a recording of fleet 1.0.0. The
 * other units, the files and the daemon are derived from docs/rules/fleet.md §4, §6.3 and §6.4.
 */
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { type MachineIdentity, renderMetadata } from '../src/names.ts'

export type Fleet1Key = { readonly key: string; readonly value: string; readonly ttlRemaining?: number }

export type Fleet1Unit = {
  readonly name: string
  /** The file that the agent writes. */
  readonly text: string
  /** The text in the registry, if it differs: the API stores it as it was sent. */
  readonly raw?: string
  readonly targetState: 'inactive' | 'loaded' | 'launched'
  /** The lab's names of the machines that have it. */
  readonly on: readonly string[]
}

const prefix = '/_coreos.com/fleet'
const sleeper = '[Service]\nExecStart=/bin/sleep infinity\n'
const web = `[Service]
ExecStart=/usr/local/bin/docker run --rm --name web-%i \\
# -v /srv:/srv \\
  -p 80:80 nginx

[X-Fleet]
Conflicts=web@*.service
`

/** The units of the recording. Their texts must have the recorded hashes, or fleetd would write other files. */
const recordedUnits: readonly Fleet1Unit[] = [
  { name: 'a.service', text: `${sleeper}\n[Unit]\nDescription=v2\n`, targetState: 'launched', on: ['m1'] },
  { name: 'b.service', text: sleeper, targetState: 'inactive', on: [] },
  { name: 'g.service', text: `${sleeper}\n[X-Fleet]\nGlobal=true\n`, targetState: 'launched', on: ['m1', 'm2', 'm3'] },
]

const derivedUnits: readonly Fleet1Unit[] = [
  { name: 'web@.service', text: web, targetState: 'inactive', on: [] },
  { name: 'web@1.service', text: web, targetState: 'launched', on: ['m2'] },
  { name: 'web@2.service', text: web, targetState: 'launched', on: ['m3'] },
  {
    name: 'sidekick@2.service',
    text: `[Unit]\nBindsTo=web@%i.service\n\n${sleeper}\n[X-Fleet]\nMachineOf=web@%i.service\n`,
    targetState: 'launched',
    on: ['m3'],
  },
  { name: 'loaded.service', text: sleeper, targetState: 'loaded', on: ['m3'] },
  {
    name: 'ssd.service',
    text: `[Unit]\nRequires=fleet.service\n\n${sleeper}\n[Install]\nWantedBy=multi-user.target\n\n[X-Fleet]\nMachineMetadata=disk=ssd\n`,
    targetState: 'launched',
    on: ['m2'],
  },
  {
    name: 'blanks.service',
    text: sleeper,
    raw: '[Service]\nExecStart=  /bin/sleep infinity \n',
    targetState: 'launched',
    on: ['m3'],
  },
]

export const fleet1Units: readonly Fleet1Unit[] = [...recordedUnits, ...derivedUnits]

/** All keys of the cluster, with the IDs and addresses of these three machines. */
export function fleet1Keys(machines: readonly MachineIdentity[]): readonly Fleet1Key[] {
  const file = new URL('../../vectors/sets/fleet-registry/dumps.json', import.meta.url)
  const filled = readFileSync(file, 'utf8').replace(/\{\{(m\d)(\.ip)?\}\}/g, (_, name, isAddress) => {
    const machine = machines.find((each) => each.name === name)
    return (isAddress ? machine?.address : machine?.machineId) ?? ''
  })
  const [{ steps }]: [{ steps: { label?: string; dump: Fleet1Key[] }[] }] = JSON.parse(filled)
  const recorded = steps.flatMap(({ label, dump }) => (label === 'global unit launched' ? dump : []))
  return [...recorded, ...derivedUnits.flatMap((unit) => keysOf(unit, machines))]
}

function keysOf({ name, text, raw = text, targetState, on }: Fleet1Unit, machines: readonly MachineIdentity[]) {
  const hash = createHash('sha1').update(raw).digest()
  const keys: Fleet1Key[] = [
    { key: `${prefix}/unit/${hash.toString('hex')}`, value: JSON.stringify({ Raw: raw }) },
    { key: `${prefix}/job/${name}/object`, value: JSON.stringify({ Name: name, UnitHash: [...hash] }) },
    { key: `${prefix}/job/${name}/target-state`, value: targetState },
  ]
  const id = machines.find((machine) => on.includes(machine.name))?.machineId
  if (id === undefined) return keys
  const isLaunched = targetState === 'launched'
  const state = JSON.stringify({
    loadState: 'loaded',
    activeState: isLaunched ? 'active' : 'inactive',
    subState: isLaunched ? 'running' : 'dead',
    machineState: { ID: id, PublicIP: '', Metadata: null, Capabilities: null, Version: '' },
    unitHash: createHash('sha1').update(text).digest('hex'),
  })
  keys.push(
    { key: `${prefix}/job/${name}/target`, value: id },
    { key: `${prefix}/state/${name}`, value: state, ttlRemaining: 30 },
    { key: `${prefix}/states/${name}/${id}`, value: state, ttlRemaining: 30 },
  )
  if (isLaunched) keys.push({ key: `${prefix}/job/${name}/job-state`, value: id, ttlRemaining: 30 })
  return keys
}

const writeFile = (path: string, text: string): string => `cat > ${path} <<'END'\n${text}END`

/** Of fleetd 1.0, this has only what it does on SIGTERM: it stops and unloads every unit. */
const daemon = `#!/bin/sh
trap 'cd /run/fleet/units; systemctl stop --no-block *; rm *; exit' TERM
sleep infinity & wait
`

const daemonUnit = `[Unit]
Wants=fleet.socket
After=fleet.socket

[Service]
ExecStart=/opt/fleetd
RuntimeDirectory=fleet
Restart=always

[Install]
WantedBy=multi-user.target
`

/** A script that gives a machine the old daemon and its configuration, and loads and starts its units as that does. */
export function fleet1MachineScript({ name, metadata }: MachineIdentity, etcdUrl: string): string {
  const own = fleet1Units.filter(({ on }) => on.includes(name))
  // The package has files of the same names in /lib.
  const units = `${name === 'm3' ? '/lib' : '/etc'}/systemd/system`
  return [
    'mkdir -p /etc/fleet /etc/systemd/system/fleet.service.d',
    writeFile('/etc/fleet/fleet.conf', `etcd_servers=["${etcdUrl}"]\nmetadata="${renderMetadata(metadata)}"\n`),
    writeFile('/opt/fleetd', daemon),
    writeFile('/usr/local/bin/docker', '#!/bin/sh\n[ "$1" != run ] || exec sleep infinity\n'),
    'chmod +x /opt/fleetd /usr/local/bin/docker',
    writeFile(`${units}/fleet.service`, daemonUnit),
    writeFile('/etc/systemd/system/fleet.service.d/override.conf', '[Service]\nExecStart=\nExecStart=/opt/fleetd -v\n'),
    writeFile(`${units}/fleet.socket`, '[Socket]\nListenStream=/run/fleet.sock\n'),
    'systemctl enable --now fleet.service',
    'mkdir /run/fleet/units',
    ...own.flatMap(({ name, text }) => [
      writeFile(`/run/fleet/units/${name}`, text),
      `systemctl ${text.includes('[Install]') ? 'enable' : 'link'} --runtime --force /run/fleet/units/${name}`,
    ]),
    // fleet 1.0 may run as a user of its own.
    'chown -R nobody /run/fleet',
    `systemctl start ${own.flatMap(({ name, targetState }) => (targetState === 'launched' ? name : [])).join(' ')}`,
  ].join('\n')
}
