/**
 * The network of a lab: a namespace of its own with one bridge, so that nothing touches the host's own links.
 * The namespace is held by a file of the lab's runtime folder, not by `ip netns`, which leaves its folder mounted.
 */
import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { runCommand, runOrThrow } from './command.ts'
import { isMounted } from './mounts.ts'
import { bridgeName, hostAddress, type LabNames, linkName, privateBridgeName, privateLinkName } from './names.ts'

/** Makes the namespace and in it the bridge with the lab's own address, and runs the script `router` there. */
export async function createNetwork(names: LabNames, router: readonly string[] = []): Promise<void> {
  writeFileSync(names.networkFile, '')
  await runOrThrow('unshare', [`--net=${names.networkFile}`, 'true'])
  const batch = [
    'link set lo up',
    // Fix the bridge's MAC. By default it is the lowest MAC of its ports, so killing a machine could change it, and
    // the others could not reach the store until their ARP entries expired (measured: three seconds).
    `link add ${bridgeName} address 02:00:00:00:00:01 type bridge`,
    `address add ${hostAddress}/24 dev ${bridgeName}`,
    `link set ${bridgeName} up`,
  ]
  await runInNetwork(names, 'ip', ['-batch', '-'], `${batch.join('\n')}\n`)
  if (router.length > 0) await runInNetwork(names, 'sh', ['-ec', router.join('\n')])
}

/** Runs a program of the host inside the lab's network. */
export const runInNetwork = (names: LabNames, file: string, args: readonly string[], input?: string): Promise<string> =>
  runOrThrow('nsenter', [`--net=${names.networkFile}`, file, ...args], { input })

/** Removes a machine's links from their bridges, so that its packets are silently dropped. */
export const cutLink = async (names: LabNames, machine: string): Promise<void> => {
  await runInNetwork(names, 'ip', ['link', 'set', linkName(names, machine), 'nomaster'])
  await setPrivateLink(names, machine, 'nomaster')
}

/** Reattaches a machine's links to their bridges. */
export const restoreLink = async (names: LabNames, machine: string): Promise<void> => {
  await runInNetwork(names, 'ip', ['link', 'set', linkName(names, machine), 'master', bridgeName])
  await setPrivateLink(names, machine, `master ${privateBridgeName}`)
}

/**
 * Removes the link of a machine's previous boot, if it remains. An nspawn that is killed leaves it to the kernel, which
 * destroys a network namespace some time after its last process.
 */
export async function removeLink(names: LabNames, machine: string): Promise<void> {
  const link = linkName(names, machine)
  await runInNetwork(names, 'sh', ['-c', `ip link delete ${link} || ! ip link show ${link}`])
}

/** Does nothing for a machine with one interface. */
function setPrivateLink(names: LabNames, machine: string, setting: string): Promise<string> {
  const link = privateLinkName(machine)
  return runInNetwork(names, 'sh', ['-c', `! ip link show ${link} || ip link set ${link} ${setting}`])
}

/**
 * Removes the store's address, so that its packets are silently dropped. Machines still reach each other, and the host
 * still reaches the store.
 */
export async function cutStoreLink(names: LabNames): Promise<void> {
  await runInNetwork(names, 'ip', ['address', 'flush', 'dev', bridgeName])
}

/** Restores the store's address on the bridge. Does nothing if the address is present. */
export async function restoreStoreLink(names: LabNames): Promise<void> {
  await runInNetwork(names, 'ip', ['address', 'replace', `${hostAddress}/24`, 'dev', bridgeName])
}

/** Whether machines can reach the store. */
export async function isStoreLinked(names: LabNames): Promise<boolean> {
  const args = [`--net=${names.networkFile}`, 'ip', '-o', '-4', 'address', 'show', 'dev', bridgeName]
  const result = await runCommand('nsenter', args)
  return result.code === 0 && result.stdout.includes(`${hostAddress}/24`)
}

/** Whether the machine's link is in the bridge; false for a machine without a link. */
export async function isLinked(names: LabNames, machine: string): Promise<boolean> {
  const result = await runCommand('nsenter', [
    `--net=${names.networkFile}`,
    'ip',
    '-o',
    'link',
    'show',
    'dev',
    linkName(names, machine),
  ])
  return result.code === 0 && result.stdout.includes(`master ${bridgeName}`)
}

/** Unmounts the network namespace. The kernel removes it and its links once its last process has exited. */
export async function removeNetwork(names: LabNames): Promise<void> {
  while (isMounted(names.networkFile)) await runOrThrow('umount', [names.networkFile])
  if (existsSync(names.networkFile)) rmSync(names.networkFile)
}
