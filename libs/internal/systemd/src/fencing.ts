/**
 * Makes systemd stop an `AtMostOne=true` unit at its fencing deadline, even if this process has died. The deadline is
 * stored in a file. The unit has `BindsTo=` on a guard: a small service that starts only before the
 * deadline and exits when it passes.
 *
 * @see docs/decisions/020-at-most-one.md
 */

import { createHash } from 'node:crypto'
import { chmodSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ensureDirectory, writeFileAtomicSync } from '@cluster/fs'
import type { Clock } from '@cluster/prelude'
import type { AtMostOneSettings } from '@cluster/unit-file/internal'
import { escapeSpecifiers } from '@cluster/unit-file/internal'
import {
  appendedBlockMarker,
  type FencingDeadline,
  SystemdError,
  trustedClient,
  type UnitRuntimeState,
} from '@cluster/unit-manager'
import { barrierUnit } from './process-barrier.ts'

export type FencingGuards = ReturnType<typeof createFencingGuards>

/** Appends `BindsTo=` and `After=` on the unit's guard: a service that exits at the unit's fencing deadline. */
export function withFencingGuard(name: string, text: string): string {
  const guard = `fleet-permit@${instanceOf(name)}.service`
  return `${text}${appendedBlockMarker}it runs only while it has a permit.\n[Unit]\nBindsTo=${guard}\nAfter=${guard}\n`
}

/** The instance name of a unit's fencing guard service: readable, unique, and within systemd's length limit. */
export const instanceOf = (name: string): string =>
  `${name.replace(/[^\w.-]/g, '_').slice(0, 100)}-${createHash('sha256').update(name).digest('hex').slice(0, 12)}`

/** Keeps the fencing deadlines of `AtMostOne=true` units as files in `folder`. Writes throw `systemd/directory`. */
export function createFencingGuards(folder: string, clock: Clock, isConfined: (name: string) => boolean) {
  const units = new Map<string, AtMostOneSettings>()
  /** The path of that record. The unit's own user can see whether it exists. */
  const markOf = (name: string): string => join(folder, `${instanceOf(name)}.interrupted`)

  /** Synchronous, so that a new deadline never waits in libuv's thread pool behind a slow disk. `folder` is tmpfs. */
  function write(file: string, text: string): string {
    const path = join(folder, file)
    try {
      ensureDirectory(folder, 0o700)
      writeFileAtomicSync(path, text, { mode: 0o644 })
      return path
    } catch (cause) {
      throw new SystemdError('systemd/directory', `cannot write ${path}`, {
        hint: 'units with AtMostOne=true cannot run without it: check that there is space left',
        cause,
      })
    }
  }

  /**
   * Without space for a new file, overwrites the line in place. That is not the only way, because a guard that an earlier
   * version has started reads the line once, and could get half of each deadline.
   */
  function renew(file: string, line: string): void {
    try {
      write(file, line)
    } catch (error) {
      try {
        writeFileSync(join(folder, file), line, { flag: 'r+' })
      } catch {
        throw error
      }
    }
  }

  return {
    /**
     * Writes the script, and the template unit of the guard that enforces `AtMostOne=` deadlines or of the barrier that waits
     * for processes. The caller links it.
     */
    install(kind: 'permit' | 'barrier' = 'permit'): { readonly name: string; readonly path: string } {
      write('guard.sh', guardScript)
      chmodSync(folder, 0o711)
      const name = `fleet-${kind}@.service`
      return { name, path: write(name, kind === 'permit' ? guardUnit(folder) : barrierUnit(folder)) }
    },
    /** Sets the unit's `AtMostOne=` settings. Pass `undefined` if it has none or was unloaded. */
    define(name: string, rules: AtMostOneSettings | undefined): void {
      if (rules !== undefined) units.set(name, rules)
      else if (units.delete(name)) {
        for (const path of [join(folder, instanceOf(name)), markOf(name)]) rmSync(path, { force: true })
      }
    },
    setDeadline(name: string, { stopAtMs, killAtMs }: FencingDeadline): void {
      const rules = units.get(name)
      if (rules === undefined) return
      // Convert to /proc/uptime. Read that clock first, so a pause between the readings makes the deadline earlier.
      const offsetMs = Number.parseFloat(readFileSync('/proc/uptime', 'utf8')) * 1000 - clock.monotonicMs()
      const times = [stopAtMs, killAtMs].map((ms) => Math.floor((ms + offsetMs) / 10))
      const containers = rules.containers.map(
        (one) => `${trustedClient(one.client, () => isConfined(name))}:${one.name}`,
      )
      renew(instanceOf(name), `${[...times, name, ...containers].join(' ')}\n`)
    },
    /** Clears the record that fencing has stopped the unit (`wasInterrupted`). Called before the unit is started. */
    clear(name: string): void {
      if (units.has(name)) rmSync(markOf(name), { force: true })
    },
    markOf,
    stateOf(name: string): UnitRuntimeState['atMostOne'] {
      const rules = units.get(name)
      return rules && { graceMs: rules.graceMs, wasInterrupted: existsSync(markOf(name)) }
    },
  }
}

/** The service that enforces a fencing deadline. Without default dependencies, it outlives its unit at shutdown. */
const guardUnit = (folder: string): string => `[Unit]
Description=Permit of a unit with AtMostOne=true
DefaultDependencies=no
StopWhenUnneeded=yes
StartLimitIntervalSec=0
CollectMode=inactive-or-failed

[Service]
Slice=system.slice
WorkingDirectory=${escapeSpecifiers(folder)}
SyslogIdentifier=fleet-permit
OOMScoreAdjust=-1000
TimeoutStopSec=infinity
ExecStartPre=/bin/sh guard.sh admit %i
ExecStart=/bin/sh guard.sh watch %i
ExecStopPost=/bin/sh guard.sh finish %i
`

/** Enforces a fencing deadline, in centiseconds of /proc/uptime: that clock cannot be set and runs during suspend. */
const guardScript = `deadline_file=./$2
# The shell reads byte by byte, and the line may be overwritten meanwhile, so two readings must agree.
read_deadline() {
  while [ -e "$deadline_file" ] && read -r first_stop_at first_kill_at _ < "$deadline_file" &&
    read -r stop_at kill_at unit containers < "$deadline_file"
  do [ "$stop_at $kill_at" != "$first_stop_at $first_kill_at" ] || return 0; done
  return 1
}
# Sets "left", and succeeds if the time has not come yet.
is_before() {
  read -r up _ < /proc/uptime
  left=$(($1 - \${up%.*}\${up#*.}))
  [ "$left" -gt 0 ]
}
manager() { systemctl \${MANAGERPID:+--user} "$@" -- "$unit"; }
has_processes() {
  [ -n "$(manager show --value --property=ControlGroup)" ] &&
    [ "$(busctl \${MANAGERPID:+--user} call org.freedesktop.systemd1 /org/freedesktop/systemd1 \\
      org.freedesktop.systemd1.Manager GetUnitProcesses s "$unit" 2> /dev/null)" != 'a(sus) 0' ]
}
kill_containers() { for one in $containers; do "\${one%:*}" kill "\${one#*:}" > /dev/null 2>&1 & done; }
# A systemd that hangs neither stops the unit nor runs "finish". One that works ends this loop with the guard.
kill_without_systemd() {
  until group=$(manager show --value --property=ControlGroup) && [ -n "$group" ]; do sleep 0.2; done
  while read_deadline; do
    if is_before "$kill_at"; then sleep "$((left / 100)).$((left / 10 % 10))$((left % 10))"; continue; fi
    kill_containers
    kill -KILL $(find "/sys/fs/cgroup$group" "/sys/fs/cgroup/systemd$group" -name cgroup.procs -exec cat {} +)
    sleep 0.2
  done
}
interrupt() {
  echo "<4>$1"
  true > "$deadline_file.interrupted"
  exit 1
}

case $1 in
barrier)
  unit=$2
  unit=$(manager show --value --property=WantedBy)
  # The start of a unit that runs changes nothing, and must not wait.
  while case $(manager show --value --property=SubState) in dead* | failed* | auto-restart*) has_processes ;; *) false ;; esac
  do sleep 0.5; done
  ;;
admit)
  read_deadline && is_before "$stop_at" || interrupt "The unit has no permit to run on this machine."
  rm -f "$deadline_file.interrupted"
  ;;
watch)
  read_deadline || exit 0
  kill_without_systemd > /dev/null 2>&1 &
  while read_deadline; do
    is_before "$stop_at" || interrupt "Stopping $unit: fleetd has not renewed its permit."
    if [ "$left" -ge 100 ]; then sleep 1; else sleep "0.$((left / 10))$((left % 10))"; fi
  done
  ;;
finish)
  # systemd stops the unit now. That may take too long, or wait for other units.
  read_deadline || exit 0
  [ "$SERVICE_RESULT" != signal ] || true > "$deadline_file.interrupted"
  while :; do
    case $(manager show --value --property=SubState) in
    # A process that systemd has left may run for as long as fleetd renews the permit.
    dead* | failed*) has_processes && read_deadline || break ;;
    auto-restart*) break ;;
    esac
    if ! is_before "$kill_at"; then
      kill_containers
      manager kill --signal=KILL 2> /dev/null
    fi
    sleep 0.2
  done
  wait
  ;;
esac
`
