/** Gives each finding its kind, its message and its remedy. Pure. */
import { addressLabel, describeBrokenTunnel, describeInterruption, newMachineIdCommand } from '@cluster/fleet-api'
import { reachedLimitText } from '@cluster/scheduler/internal'
import { renderAmount } from '@cluster/unit-file/internal'
import { edgeApplication, edgeLabel } from '../applications/addresses.ts'
import { haltedRemedy, renderKeptGroups, renderUpdateFailure } from '../applications/outcome-text.ts'
import { quorumRemedies, silenceTexts } from '../cluster/store-text.ts'
import { formatUtcMinute } from '../format-age.ts'
import { joinTruncated, shellQuoted } from '../text.ts'
import { describeEnginePause } from './engine-pause-text.ts'
import {
  type ApplicationFinding,
  type CertificateFinding,
  type ClusterProblem,
  type Finding,
  type JobFinding,
  type MachineFinding,
  type ProblemKind,
  type ProblemText,
  problemText,
  type StoreFinding,
  subjectText,
  type UnitFinding,
} from './problem.ts'
import { describeRemedy, type Remedy } from './remedy.ts'

const fleetctl = (words: string, text?: string): Remedy => ({ text, command: `fleetctl ${words}` })

/** The remedy for a fleetd that does not do its work: its log has the cause. */
const readLog = (machine?: string): Remedy => ({
  ...(machine === undefined ? { text: 'on the machine whose fleetd answered this command' } : { machine }),
  command: 'journalctl -u fleetd -n 50',
})

/** The first step for a machine whose trouble only that machine knows. */
const doctorOn = (machine: string): Remedy => ({ machine, command: 'fleetctl doctor' })

const renderedBy =
  <Found extends Finding>(describe: (finding: Found) => ProblemText) =>
  (finding: Found): ClusterProblem => ({ ...finding, ...describe(finding) })

/** A problem of the store, or of the cluster as a whole. */
export const storeProblem = renderedBy((found: StoreFinding) => {
  const show = fleetctl('store')
  const member = 'url' in found ? `the store member ${found.name && `${found.name} `}at ${found.url}` : ''
  switch (found.code) {
    case 'quorum-unknown': {
      const message = `the machine that answered this command cannot tell whether the store has a quorum: it reaches ${found.working} of ${found.voters} voting members`
      const { first, lastResort } = quorumRemedies(found.isExternal)
      const remedy = { ...first, lastResort }
      return problemText(
        'store-unknown',
        message,
        remedy,
        'the other members may be down, or only cut off from the machine that answered',
      )
    }
    case 'no-quorum':
    case 'no-tolerance': {
      const voters = `${found.working} of ${found.voters} voting members ${found.isStalled ? 'can commit' : 'answer'}`
      if (found.code === 'no-quorum') return problemText('store-quorum', `the store has no quorum: ${voters}`, show)
      const message = `the store has no failure tolerance: ${voters}, and it stops if one of them fails`
      return problemText('store-tolerance', message, show)
    }
    case 'member-not-started': {
      const lastResort = fleetctl(`store remove ${found.url}`, 'to take the member out')
      const remedy = {
        ...fleetctl('doctor', 'start fleetd on that member; if fleetd already runs, run this on that member'),
        lastResort,
      }
      return problemText('store', `${member} has never started`, remedy)
    }
    case 'member-silent': {
      const state = found.silence === undefined ? 'does not answer' : silenceTexts[found.silence]
      const remedy = found.isExternal ? show : fleetctl('doctor', 'on its machine')
      return problemText('store', `${member} ${state}`, remedy, ...found.reports)
    }
    case 'member-learner':
      return problemText('store', `${member} does not vote yet`, show)
    case 'member-stalled':
      return problemText('store', `${member} cannot commit: ${stallTexts[found.stall]}`, show)
    case 'member-report':
      return problemText('store', `${member} says: ${found.detail}`, show)
    case 'local-store-down': {
      const message = `the store of this machine is down, so it uses the other members: ${found.detail}`
      return problemText('store', message, readLog())
    }
    case 'store-restored': {
      const message = `etcd has gone back to an earlier state, as after "etcdutl snapshot restore"; noticed at ${formatUtcMinute(found.atMs)}`
      const remedy = fleetctl('list-units', 'repeat what was applied or revoked since the snapshot; see')
      return problemText(
        'store',
        message,
        remedy,
        'units that were added or changed since the snapshot keep running',
        'this is reported for an hour',
      )
    }
    case 'unanswered':
      return problemText('unanswered', `cannot read ${found.subject}: ${found.error}`, readLog())
    case 'engines-paused': {
      const { message, remedy } = describeEnginePause(found.pause)
      return problemText('engine', message, remedy)
    }
    case 'no-leader': {
      const message = 'no machine places units now; another machine becomes the leader within seconds'
      return problemText('engine', message, fleetctl('engine'))
    }
    case 'brake':
      return problemText('brake', `the brake is on: ${found.detail}`, fleetctl('brake'))
    case 'secret-key-lost': {
      const message =
        'no machine that is up has the key for secrets: units that need a secret cannot start on another machine'
      return problemText('secrets', message, fleetctl('secret recover < KEY_FILE'))
    }
    case 'secret-unreadable': {
      const message = `the secret ${found.about} is encrypted to a key that the cluster no longer has`
      return problemText('secrets', message, fleetctl(`secret set --yes ${found.about} < FILE`))
    }
  }
})

const stallTexts = { log: 'it cannot write its log', 'no-leader': 'it reaches no leader' }
const namedUnitsMax = 50
const joinWithAnd = (names: readonly string[]): string => names.join(', ').replace(/, (?!.*, )/, ' and ')

/** A problem of one machine. */
export const machineProblem = renderedBy((found: MachineFinding) => {
  const { about: id } = found
  const freeSlot = (repair: string) => fleetctl(`reboot --cancel ${id}`, `${repair}, or cancel its reboot`)
  switch (found.code) {
    case 'lost':
    case 'shut-down': {
      const verb = found.isCertified ? 'revoke' : 'forget'
      const lastResort = fleetctl(`machine ${verb} ${id}`, 'if it is permanently gone')
      if (found.code === 'shut-down')
        return problemText('away', `machine ${id} is shut down`, { text: 'start it', lastResort })
      const remedy = { ...doctorOn(id), text: 'start the machine, or find out why it sends no heartbeats', lastResort }
      return problemText(
        'away',
        `machine ${id} is away`,
        remedy,
        'if the machine is only cut off from the network, its units still run there',
      )
    }
    case 'awaited': {
      const lastResort = fleetctl(`machine revoke ${id}`, 'if it is permanently gone; its units then move')
      const remedy = {
        ...fleetctl(
          'token create',
          'if the machine still runs, run this command as an admin, and paste its output on that machine',
        ),
        lastResort,
      }
      const reason = 'its units may still run there, so they start nowhere else'
      return problemText('away', `machine ${id} has not come back since the restore`, remedy, reason)
    }
    case 'not-serving': {
      const state = found.silence === undefined ? 'answers, but sends no heartbeats' : silenceTexts[found.silence]
      return problemText(found.code, `machine ${id} ${state}`, doctorOn(id), 'its units may still run there')
    }
    case 'members-unreached': {
      const { members, ports, reached } = found
      const message = `${id} cannot reach ${joinWithAnd(members)} at port ${ports.join(', ')}`
      const risk = reached.length === 1 ? [`it is cut off from the cluster if ${reached[0]} fails`] : []
      return problemText(
        'unreachable',
        message,
        doctorOn(id),
        'the store is running on those machines, so check firewalls and routes',
        ...risk,
      )
    }
    case 'revoked': {
      const text =
        'if there will be no replacement, revoke the machine again, so that its units move; to print the join command again'
      const remedy = {
        text: 'paste the join command on the new machine',
        lastResort: fleetctl(`machine replace ${id}`, text),
      }
      return problemText('away', `machine ${id} is revoked, and waits for its replacement`, remedy)
    }
    case 'cordoned':
      return problemText('machine', `${id} is cordoned`, fleetctl(`uncordon ${id}`))
    case 'draining':
      return problemText('machine', `${id} is ${found.isDrained ? 'drained' : 'draining'}`, fleetctl(`uncordon ${id}`))
    case 'shutting-down': {
      const advice = 'if the shutdown does not finish, a unit may be slow to stop or to move'
      return problemText('machine', `${id} is shutting down`, readLog(id), advice)
    }
    case 'overcommitted': {
      const shortages = found.excesses.map(({ resource, allocated, capacity }) => {
        const amount = (value: number) => renderAmount(resource, value)
        return `${resource} ${amount(allocated)} of ${amount(capacity)}, ${amount(allocated - capacity)} too much`
      })
      const message = `${id} is overcommitted: its units need ${shortages.join('; ')}`
      const ways = 'add a machine, or lower Memory= or Resource= of a unit'
      if (found.isOnlyMachine)
        return problemText('machine', message, { text: `there is no other machine: ${ways}` }, 'its units keep running')
      const advice = `its units keep running; if no other machine has room, ${ways}`
      return problemText('machine', message, fleetctl('rebalance'), advice)
    }
    case 'over-limit': {
      const message = `${found.unit} on ${id} breaks its MaxPer=: ${reachedLimitText(found.reached)}`
      const advice =
        'the unit keeps running; if it has data, use fleetctl move; check that every machine has the label that MaxPer= names'
      return problemText('machine', message, fleetctl('rebalance'), advice)
    }
    case 'no-address': {
      const remedy = fleetctl('list-machines', 'set public_ip in its fleet.conf, and reload its fleetd; see')
      return problemText('address', `${id} has no address, so DNS names do not resolve to its units`, remedy)
    }
    case 'overlay-needs-ipv4': {
      const advice =
        'in its fleet.conf, unset overlay, or name an interface with IPv4 in overlay_iface; restart its fleetd; see'
      const message = `the overlay network needs IPv4, and ${id} uses IPv6`
      return problemText(
        'address',
        message,
        { ...readLog(id), text: advice },
        'units and names work without the overlay network',
      )
    }
    case 'address-lost': {
      const message = `${id} no longer has the address ${found.address}, which is in its certificate`
      const effect = 'an agent can join the overlay network only with the address in its certificate'
      return problemText('address', message, { ...fleetctl('machine readdress'), machine: id }, effect)
    }
    case 'address-mismatch':
      return problemText(
        found.code,
        `${id} reports the address ${found.reportedIp}, but names and ssh use ${found.primaryIp || 'none'}`,
        addressRemedy(found),
        `the cluster takes the address of an agent only from its certificate or from the label ${addressLabel}`,
        ...(found.isAgent && found.primaryIp !== ''
          ? [`if it is behind NAT, and reached at ${found.primaryIp}: set public_ip to that address in its fleet.conf`]
          : []),
        'if the reported address is out of date, restart its fleetd',
      )
    case 'too-old': {
      const effect = found.isAgent ? 'it may not run units correctly' : 'it cannot take over if the leader fails'
      const remedy = { text: `install the current package on ${id}` }
      return problemText('machine', `the fleetd of ${id} is too old for this cluster: ${effect}`, remedy)
    }
    case 'host-name-taken': {
      const message = `the agent ${id} reports the host name of a member: ${found.hostName}`
      const remedy = fleetctl('list-machines', 'give the agent another host name and restart its fleetd; see')
      const lastResort = fleetctl(`machine revoke ${id}`, 'if the agent is not yours')
      return problemText('machine', message, { ...remedy, lastResort })
    }
    case 'stale': {
      const message = `${id} cannot report the states of its units: its fleetd cannot read systemd or use the store`
      const units = found.units.length === 0 ? [] : [`may not run: ${joinTruncated(found.units, namedUnitsMax)}`]
      return problemText(found.code, message, readLog(id), ...units)
    }
    case 'cannot-run-units': {
      const { cause, detail, isLasting } = found.fault
      const effect = isLasting
        ? 'its units move to other machines'
        : 'it gets no new units, and after a minute its units move'
      const units = found.units.length === 0 ? [] : [`may not run: ${joinTruncated(found.units, namedUnitsMax)}`]
      const why = cause === 'systemd' ? `its systemd does not answer (${detail})` : detail
      return problemText('stale', `${id} cannot run units: ${why}`, readLog(id), effect, ...units)
    }
    case 'overlay-unreachable': {
      const { message, cause, command } = describeBrokenTunnel(found.tunnel)
      return problemText('unreachable', message, { text: `on ${id}`, command }, cause)
    }
    case 'forwarding-blocked': {
      const message = `other machines cannot reach the containers on ${id}: its firewall chain "${found.chain}" drops the packets`
      return problemText('unreachable', message, { text: `on ${id}`, command: 'fleetctl doctor' })
    }
    case 'memory-pressure': {
      const { largest } = found
      const culprit = largest
        ? [
            `${largest.unit} used most memory, ${Math.round(largest.bytes / 2 ** 20)} MiB; MemoryMax= in its [Service] sets a limit`,
          ]
        : []
      return problemText('machine', `${id} is under memory pressure: its processes stall`, fleetctl('top'), ...culprit)
    }
    case 'no-name-server': {
      const message = `${id} does not resolve the cluster's names, which are needed by ${joinTruncated(found.units, 3)}`
      return problemText('machine', message, { text: `on ${id}`, command: 'fleetctl names setup' })
    }
    case 'leftover': {
      const processes = found.processes.map(({ pid, program }) => `${program} (PID ${pid})`).join(', ')
      const remedy = { machine: id, command: `systemctl kill --signal=KILL ${shellQuoted(found.unit)}` }
      const cause = 'KillMode= or SendSIGKILL= in its [Service] lets processes keep running after the unit has ended'
      return problemText('machine', `${found.unit} has ended on ${id}, and left running: ${processes}`, remedy, cause)
    }
    case 'duplicate-id': {
      const [holder, other] = [found.holderIp, found.otherIp].map((ip) => ip || 'an unknown address')
      return problemText(
        found.code,
        `two machines have the ID of ${id}: the one at ${holder} is in the cluster, and the one at ${other} is kept out`,
        { text: `on the machine at ${other}, if it is the clone`, command: newMachineIdCommand },
        `if the machine at ${other} is the original, run the command on the machine at ${holder} instead`,
        'after you have changed the ID of the clone, reboot the clone; it can then join like a new machine',
      )
    }
    case 'reboot-failed': {
      const message = `${id} is ready for its reboot, but fleetd cannot reboot it: ${found.detail}`
      return problemText('reboot', message, freeSlot('reboot it by hand'), describeRemedy(readLog(id)))
    }
    case 'reboot-overdue': {
      const why = found.waitsFor?.message ?? 'the leader makes no progress'
      const message = `${id} has not finished its reboot after 30 minutes (${found.state}): ${why}`
      const remedy = freeSlot(found.state === 'cleared' ? 'start or reboot it' : 'remove that cause')
      return problemText('reboot', message, remedy, 'machines that are queued behind it have to wait')
    }
  }
})

function addressRemedy({ about, reportedIp, isPlausible, isAgent }: Finding & { code: 'address-mismatch' }): Remedy {
  const label = `machine label ${about} ${addressLabel}=${reportedIp}`
  if (isPlausible) return fleetctl(label, "if you know that the reported address is this machine's")
  const correct = fleetctl('list-machines', 'correct public_ip in its fleet.conf, and restart its fleetd; see')
  const lastResort = fleetctl(`machine revoke ${about}`, 'if that is not the cause, the machine may be compromised')
  return isAgent ? { ...correct, lastResort } : correct
}

/** A problem of a certificate, of the CA, or of a backup. */
export const certificateProblem = renderedBy((found: CertificateFinding) => {
  const { about: id } = found
  const end = 'notAfter' in found ? formatUtcMinute(found.notAfter) : ''
  const ofCertificate = (text: string, remedy: Remedy) =>
    problemText('certificate', `the certificate of ${id} ${text}`, remedy)
  switch (found.code) {
    case 'revocations-unconfirmed': {
      const message = `${id} has not confirmed the latest revocations, so it may accept a revoked machine`
      return problemText('certificate', message, readLog(id))
    }
    case 'certificate-not-renewed':
      return ofCertificate(`was not renewed, and is not valid after ${end}`, readLog(id))
    case 'certificate-expired': {
      const remedy = fleetctl(
        'token create',
        'run this command as an admin, and paste its output on the machine whose certificate has expired',
      )
      return ofCertificate(`has expired at ${end}`, remedy)
    }
    case 'certificate-expiring': {
      const remedy = fleetctl('machine certificates', 'start the machine before then; see')
      return ofCertificate(`is not renewed while the machine is down, and ends at ${end}`, remedy)
    }
    case 'ca-key-missing': {
      const message = `member ${id} does not have the key of the CA, so it can neither renew certificates nor make backups`
      return problemText('authority', message, readLog(id))
    }
    case 'rotation-waits': {
      const message = `the rotation of the CA waits for ${id}, and the old CA is still trusted`
      const first = found.isUp ? doctorOn(found.about) : { text: 'start the machine' }
      const lastResort = fleetctl('cluster rotate-ca', 'when the machine works again, or you have revoked it')
      return problemText('authority', message, { ...first, lastResort })
    }
    case 'ca-exposed': {
      const message =
        'a member that was revoked during a rotation has the key of the new CA, so the CA needs another rotation'
      return problemText('authority', message, fleetctl('cluster rotate-ca'))
    }
    case 'ca-expiring': {
      const message = `the CA expires at ${end}, and no certificate is renewed beyond that time`
      return problemText('authority', message, fleetctl('cluster rotate-ca'))
    }
    case 'backup': {
      const last = found.at === undefined ? 'has no backup' : `has made no backup since ${formatUtcMinute(found.at)}`
      const remedy = { ...fleetctl('backup --nightly'), machine: id }
      return problemText(found.code, `member ${id} ${last}`, remedy, ...(found.error ? [found.error] : []))
    }
  }
})

/** The problem of an update that has failed or is stuck. */
export const applicationProblem = renderedBy(({ code, application, unitProblems = [] }: ApplicationFinding) => {
  const { name, newest, wanted, good, groups, rollbackFailure } = application
  const text = (summary: string, remedy: Remedy, reasons: readonly string[]) =>
    subjectText('application', `application ${name}:`, summary, remedy, ...reasons)
  const others = unitProblems.length > 1 ? ` (and ${unitProblems.length - 1} more)` : ''
  const failures = [
    ...[newest.failure, rollbackFailure].flatMap((failure) => renderUpdateFailure(failure).slice(0, 1)),
    ...unitProblems.slice(0, 1).map(({ message }) => `now: ${message}${others}`),
    ...renderKeptGroups(application),
  ]
  if (code === 'halted')
    return text(`the update to revision ${newest.number} is halted`, haltedRemedy(application), failures)
  if (code === 'failed-later')
    return text(`revision ${newest.number} has failed after its update`, haltedRemedy(application), failures)
  if (code === 'rolled-back') {
    const remedy = application.isRollbackRefused
      ? haltedRemedy(application)
      : fleetctl(`rollback ${name}/`, `apply a corrected version, or stay with revision ${good}`)
    return text(`revision ${newest.number} failed, and was rolled back`, remedy, failures)
  }
  if (code === 'no-edge') {
    const domains = joinTruncated(
      groups.flatMap((group) => group.domains ?? []),
      3,
    )
    const lastResort = {
      text: `if you run your own proxy, destroy ${edgeApplication}/, and remove the label ${edgeLabel.key}=${edgeLabel.value} from all machines`,
    }
    return text(`no edge serves ${domains}`, { ...fleetctl('edge setup MACHINE'), lastResort }, [])
  }
  if (code === 'file-lost' || code === 'few-copies') {
    const { path, copies, failures = [] } = application.leastCopied ?? {}
    const reasons = failures.map((failure) => `on ${failure.machine}, ${failure.text}`)
    return code === 'file-lost'
      ? text(`no member has its file ${path}`, { text: 'apply its directory again, which uploads the file' }, [])
      : text(
          `its file ${path} is on only ${copies} of the members`,
          { text: 'the other members keep trying to copy it' },
          reasons,
        )
  }
  const waits = groups.flatMap((group) => (group.waitsFor ? `${group.name}: ${group.waitsFor.message}` : []))
  return text(`the update to revision ${wanted} is waiting`, fleetctl(`status ${name}/`), waits)
})

/** The problem of a oneshot whose last run has not succeeded. */
export const jobProblem = renderedBy(({ code, about, run, isRunning }: JobFinding) => {
  const [verb, why] =
    code === 'interrupted' ? ['was interrupted', describeInterruption(run.cause)] : ['failed', run.reason]
  const remedy = isRunning
    ? fleetctl(`status ${shellQuoted(about)}`, 'wait for the run that is under way; see')
    : fleetctl(`start ${shellQuoted(about)}`, 'this is reported until a run succeeds; to run it now')
  return subjectText(
    'job',
    about,
    `${verb} on ${run.machineId} at ${formatUtcMinute(run.atMs)}${why ? `: ${why}` : ''}`,
    remedy,
  )
})

/** The problem of a unit on one machine, or on none. */
export const unitProblem = renderedBy(({ code, about, machineId, isGlobal, reason }: UnitFinding) => {
  const onUnit = (verb: string, text?: string) => fleetctl(`${verb} ${shellQuoted(about)}`, text)
  const text = (kind: ProblemKind, state: string, remedy = onUnit('status')) => {
    const summary = reason === undefined ? state : `${state}: ${reason.text}`
    // An agent has written this hint, so programs must not take it for a command.
    const hint = reason?.kind.startsWith('secret') ? reason.hint : undefined
    return subjectText(kind, about, summary, hint ? { text: hint } : remedy)
  }
  const forIdleAgent = isGlobal
    ? readLog(machineId)
    : fleetctl(`drain ${machineId}`, 'if this lasts, move all units off that machine')
  switch (code) {
    case 'unreadable':
      return text(code, 'cannot be used', {
        text: 'make sure that you have a copy of the unit file',
        lastResort: onUnit('destroy', 'destroy the unit, and start it again from that file'),
      })
    case 'failed':
      return text(code, `failed on ${machineId}`)
    case 'restarting':
      return text(code, `keeps restarting on ${machineId}`)
    case 'not-ready':
      return text(code, `is not ready on ${machineId}`)
    case 'stopping':
    case 'stopped':
      return text('stopped', `does not run on ${machineId}`, onUnit('start'))
    case 'stray':
      return text(code, `still runs on ${machineId}, where it should not run`, onUnit('list-units'))
    case 'outdated':
      return reason === undefined
        ? text(code, `is waiting for its update on ${machineId}`, forIdleAgent)
        : text(code, `keeps its old unit file on ${machineId}`, onUnit('why'))
    case 'not-loaded':
      return text(code, `belongs on ${machineId}, which has not loaded it`, forIdleAgent)
    case 'starting':
      return text(code, `has not finished starting on ${machineId}`)
    case 'pulling':
      return text('starting', `is pulling its image on ${machineId}`)
    case 'fetching':
      return text('starting', `is fetching its secrets, files or image on ${machineId}`)
    case 'waiting':
      return text(code, `on ${machineId}`)
    case 'unplaced':
      return text('waiting', 'waits for a machine', onUnit('why'))
  }
})
