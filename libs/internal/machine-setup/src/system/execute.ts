/** Carries out the steps of a plan, in their order. */
import { existsSync } from 'node:fs'
import { rename, rm, stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import type { FleetClient } from '@cluster/fleet-api'
import { ensureDirectory, writeFileAtomic } from '@cluster/fs'
import { readTlsFiles } from '@cluster/http'
import { createV2Api, type V2Members } from '@cluster/kv-client/internal'
import { restoreStoreDirectory } from '@cluster/kv-server/internal'
import { assert, describeError, systemRandom } from '@cluster/prelude'
import { foundCluster, readdressMember, resolveTrustDirectoryPaths, writeEtcdCredentials } from '@cluster/trust'
import type { Facts } from '../facts.ts'
import { type Settings, withSettings } from '../fleet-conf.ts'
import type { SetupHost } from '../host.ts'
import { asidePath, filesBesideStore, kvdDataDirectory } from '../layout.ts'
import type { Outcome } from '../outcome.ts'
import { refusalAfterGrantError, refusalError } from '../refusal.ts'
import type { Step } from '../step.ts'
import { obtainCertificate } from './certificate.ts'
import { pollFleetd, restartFleetd, runSystemctl, systemctlSucceeds, waitForGoal } from './fleetd.ts'
import { observeMachine, type PreparedSetup, planWithAnswers, readIfPresent } from './observe.ts'

/** `token` is for the successors of the former members, after a restore. */
export type SetupResult = {
  readonly outcome: Outcome
  readonly token?: Awaited<ReturnType<FleetClient['createJoinToken']>> | undefined
}

/** What a step has found out. With new facts, the rest of the procedure is planned again. */
type Learned = { readonly facts?: Facts; readonly token?: SetupResult['token'] }

/**
 * Runs a procedure. One that was interrupted can be prepared and run again.
 *
 * @throws MachineSetupError; TrustError; KvError; errors of the file system
 */
export async function executeSetup(
  host: SetupHost,
  { request, facts, steps, outcome }: PreparedSetup,
): Promise<SetupResult> {
  let token: SetupResult['token']
  for (const step of steps) {
    const learned = await perform(host, facts, step)
    token ??= learned?.token
    if (learned?.facts === undefined) continue
    const rest = await planWithAnswers(host, request, learned.facts)
    const isGranted = learned.facts.admission?.kind === 'granted'
    if (rest.kind === 'refused') throw (isGranted ? refusalAfterGrantError : refusalError)(rest.refusal)
    return await executeSetup(host, rest)
  }
  return { outcome, token }
}

async function perform(host: SetupHost, facts: Facts, step: Step): Promise<Learned | undefined> {
  const { clock, signal } = host
  const { store, trust } = facts.machine.paths
  const files = resolveTrustDirectoryPaths(trust)
  const backup = facts.backup?.ok ? facts.backup.value : undefined
  switch (step.kind) {
    case 'found-cluster':
      await foundCluster(files, { machine: step.machine, address: step.address, nowMs: clock.nowMs() }, backup)
      return
    case 'obtain-certificate':
      return { facts: { ...facts, admission: await obtainCertificate(host, facts, step.application) } }
    case 'readdress-certificate':
      await readdressMember(files, step.address, clock.nowMs())
      return
    case 'remove-member':
      await changeMembers(trust, step.endpoints, (members) => members.remove(step.id))
      return
    case 'add-member':
      await changeMembers(trust, step.endpoints, (members) => members.add([step.peerUrl]))
      return
    case 'request-store':
      ensureDirectory(dirname(store), 0o755)
      await writeFileAtomic(filesBesideStore(store).request, step.request, { mode: 0o600, fsync: true })
      return
    case 'write-settings':
      await writeSettings(host.configFile, step.settings)
      return
    case 'write-etcd-credentials': {
      const { etcd, admission } = facts
      const credentials = etcd?.ok ? etcd.value.credentials : admission?.kind === 'granted' && admission.etcdCredentials
      assert(typeof credentials === 'object', 'the operator or a member has given the credentials')
      if (admission?.kind === 'granted')
        await (await import('./stores.ts')).requireEtcd(host, admission.etcdServers ?? [], credentials)
      await writeEtcdCredentials(trust, credentials)
      return
    }
    case 'copy-store':
      await (await import('./stores.ts')).copyStore(host, facts, step.directory)
      return
    case 'leave-store':
      await changeMembers(trust, [step.endpoint], async (members) => {
        const listed = await members.list()
        const own = listed.find(({ name }) => name === facts.machine.id)
        if (own !== undefined && listed.length > 1) await members.remove(own.id)
      }).catch((error: unknown) => host.notify({ kind: 'old-store-not-left', reasons: describeError(error) }))
      return
    case 'resume-engines':
      await (await import('./stores.ts')).resumeEngines(host, facts.machine, step.isForced)
      return
    case 'write-backup':
      assert(backup !== undefined, 'a restore has read its backup')
      ensureDirectory(dirname(step.directory), 0o755)
      await restoreStoreDirectory(step.directory, backup.store, clock.nowMs())
      return
    case 'copy-kvd-data': {
      const argv = ['kvctl', 'backup', '--data-dir', kvdDataDirectory, '--backup-dir', step.directory] as const
      if ((await host.runProgram(argv, signal)) !== 0) throw refusalError({ kind: 'copy-failed', to: store })
      return
    }
    case 'remove':
      for (const path of step.paths) await rm(path, { recursive: true, force: true })
      return
    case 'rename':
      await rename(step.from, step.to)
      return
    case 'move-aside': {
      if (!existsSync(step.path)) return
      const to = asidePath(step.path, clock.nowMs())
      await rename(step.path, to)
      host.notify({ kind: 'moved-aside', path: step.path, to })
      return
    }
    case 'start-kvd': {
      await runSystemctl(host, 'start', 'kvd.service')
      const machine = await observeMachine(host)
      if (!machine.kvd.isActive) throw refusalError({ kind: 'unknown-store' })
      return { facts: { ...facts, machine } }
    }
    case 'systemctl':
      await (step.mayFail ? systemctlSucceeds : runSystemctl)(host, ...step.args)
      return
    case 'restart-fleetd':
      await restartFleetd(host)
      return
    case 'wait':
      await waitForGoal(host, store, step.goal)
      return
    case 'create-token': {
      const wanted = { minutes: 24 * 60, uses: 1, replaces: [...step.replaces] }
      return { token: await pollFleetd(host, 'finish the restore', (fleet) => fleet.createJoinToken(wanted, signal)) }
    }
    case 'attempt':
      try {
        for (const one of step.steps) await perform(host, facts, one)
      } catch (error) {
        // Also after Ctrl-C, which has fired the signal.
        for (const one of step.undo) await perform({ ...host, signal: new AbortController().signal }, facts, one)
        throw error
      }
      return
    default:
      return step satisfies never
  }
}

async function changeMembers(
  trust: string,
  endpoints: readonly string[],
  change: (members: V2Members) => Promise<unknown>,
) {
  const tls = await readTlsFiles(resolveTrustDirectoryPaths(trust))
  // A busy store needs seconds for a TLS handshake and an fsync.
  await using api = createV2Api({ endpoints, tls, requestTimeoutMs: 15_000, random: systemRandom })
  await change(api.members)
}

async function writeSettings(path: string, settings: Settings): Promise<void> {
  const text = (await readIfPresent(path)) ?? ''
  const mode = text === '' ? 0o640 : (await stat(path)).mode & 0o777
  await writeFileAtomic(path, withSettings(text, settings), { mode })
}
