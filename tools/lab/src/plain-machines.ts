/** Stock Debian machines with systemd and a network, and none of this project's programs. */
import { assert } from '@cluster/prelude'
import { networkUnit } from './cluster.ts'
import { type BindFileWriter, stockEngineBinds } from './containers/engine.ts'
import { bringUp, type Lab, takeDown } from './lab.ts'
import { writeBindFile } from './machine.ts'
import { type LabEnvironment, type LabNames, type MachineIdentity, machineIdentities } from './names.ts'
import type { Progress } from './progress.ts'
import { programs } from './repository.ts'
import { checkRequirements } from './requirements.ts'
import { ensureRootfs, type RootfsKind } from './root.ts'
import { describeNetwork, type Network, type NetworkShape, routerFile } from './shapes.ts'
import type { ContainerEngine, MachineState } from './state.ts'

/** `both` is podman on every machine, and docker beside it on the first. */
export type EngineChoice = ContainerEngine | 'both'

export type PlainOptions = {
  readonly machines: number
  readonly environment: LabEnvironment
  /** Folder of the host that the machines see as /root/download. */
  readonly downloads: string
  /** With it, the machines also have that container engine, and the lab's images. */
  readonly engine?: EngineChoice | undefined
  /** Default: `containers` with an engine, else `plain`. */
  readonly rootfs?: RootfsKind | undefined
  /** Default: `flat`, with one IPv4 address for each machine. */
  readonly shape?: NetworkShape | undefined
}

/** Boots the machines, after taking down any lab of the same name. Installed software survives a power cut. */
export async function bringUpPlain(
  names: LabNames,
  {
    machines,
    environment,
    downloads,
    engine,
    rootfs = engine === undefined ? 'plain' : 'containers',
    shape = 'flat',
  }: PlainOptions,
  progress: Progress,
): Promise<Lab> {
  await checkRequirements('kvd')
  await takeDown(names, progress)
  const root = await ensureRootfs(environment, progress, undefined, rootfs)
  const network = describeNetwork(shape, machines)
  const states = machineIdentities(machines).map((identity, index) => {
    const own = network.machines[index]
    assert(own !== undefined, 'a shape describes every machine')
    const machine = stockMachine(names, identity, own, downloads)
    const write: BindFileWriter = (name, text, mode) => writeBindFile(names, identity.name, name, text, mode)
    const engines = engine === undefined ? [] : enginesOf(engine, index)
    return {
      ...machine,
      engine: engines[0],
      binds: [
        ...machine.binds,
        ...(shape === 'flat' ? [] : [{ from: names.networkFile, to: routerFile, writable: true }]),
        ...(network.binds ?? []),
        ...(engine === undefined ? [] : stockEngineBinds(engines, names, identity.name, write)),
      ],
    }
  })
  // `bringUp` always starts a store, but these machines do not use it.
  return bringUp(
    names,
    {
      root,
      store: { kind: 'kvd', file: programs.kvd },
      machines: states,
      ownerPid: process.pid,
      registry: engine && programs.registry,
      router: network.router,
    },
    progress,
  )
}

const enginesOf = (choice: EngineChoice, index: number): readonly ContainerEngine[] =>
  choice !== 'both' ? [choice] : index === 0 ? ['podman', 'docker'] : ['podman']

/** A machine with its identity, its address, a disk, and `downloads` as /root/download. This writes its bound files. */
export function stockMachine(
  names: LabNames,
  identity: MachineIdentity,
  { address, commands }: Network['machines'][number],
  downloads: string,
): MachineState & { readonly diskFolder: string } {
  const write = (name: string, text: string): string => writeBindFile(names, identity.name, name, text)
  return {
    ...identity,
    address,
    wants: ['lab-network.service'],
    binds: [
      { from: write('machine-id', `${identity.machineId}\n`), to: '/etc/machine-id' },
      { from: write('hostname', `${identity.hostname}\n`), to: '/etc/hostname' },
      {
        from: write('lab-network.service', networkUnit(commands)),
        to: '/usr/local/lib/systemd/system/lab-network.service',
      },
      // The lab's power cuts lose no cached writes, so dpkg need not wait for the disk.
      { from: write('dpkg.cfg', 'force-unsafe-io\n'), to: '/etc/dpkg/dpkg.cfg.d/lab' },
      { from: downloads, to: '/root/download' },
    ],
    diskFolder: `${names.runtimeFolder}/${identity.name}/disk`,
  }
}
