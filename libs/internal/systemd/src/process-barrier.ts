/**
 * Keeps a service with `AtMostOne=true` or with data from starting beside a process of its previous run. Under
 * `KillMode=process` or `none`, systemd would start it, and under `SendSIGKILL=no` the start would fail. The service is
 * ordered after a oneshot that waits for those processes, so every start waits: also that of `Restart=`, or of a backup.
 */
import { escapeSpecifiers, type UnitOption } from '@cluster/unit-file/internal'
import { appendedBlockMarker, isExclusiveService } from '@cluster/unit-manager'

/** Whether the unit needs a barrier: it is exclusive, and systemd may leave processes of it. */
export function needsProcessBarrier(name: string, options: readonly UnitOption[]): boolean {
  const last = (key: string): string =>
    options.findLast((option) => option.section === 'Service' && option.name === key)?.value ?? ''
  const leavesProcesses =
    /^(?:process|none)$/.test(last('KillMode')) || /^(?:no?|f(?:alse)?|off|0)$/i.test(last('SendSIGKILL'))
  return leavesProcesses && isExclusiveService(name, options)
}

/** Appends the dependency on this instance of `barrierUnit`. */
export function withProcessBarrier(instance: string, text: string): string {
  const barrier = `fleet-barrier@${instance}.service`
  return `${text}${appendedBlockMarker}it waits for the processes of its previous run.\n[Unit]\nWants=${barrier}\nAfter=${barrier}\n`
}

/** The template of the oneshot. `folder` has the script of the fencing guards. */
export const barrierUnit = (folder: string): string => `[Unit]
Description=Wait for the processes that a stopped unit has left
DefaultDependencies=no
StartLimitIntervalSec=0
CollectMode=inactive-or-failed

[Service]
Type=oneshot
Slice=system.slice
WorkingDirectory=${escapeSpecifiers(folder)}
ExecStart=/bin/sh guard.sh barrier %n
`
