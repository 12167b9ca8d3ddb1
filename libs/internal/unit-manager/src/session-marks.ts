/**
 * Finds the processes of a session that has no cgroup: one in a container, to which `docker exec` and `podman exec` pass
 * no signal, or one without systemd. They carry two marks that children inherit: a variable, and a resource limit, which
 * survives `env -i`, `setsid` and a double fork. Linux has ignored `RLIMIT_RSS` since 2.4.30, so its value is free for that.
 */

export type SessionMarks = { readonly variable: string; readonly rssLimitKib: number }

/** @param id 16 hexadecimal digits */
export const sessionMarks = (id: string): SessionMarks => ({
  variable: `FLEET_SESSION=${id}`,
  rssLimitKib: 2 ** 40 + Number.parseInt(id.slice(0, 10), 16),
})

/** Prints the marked processes and their descendants. `status` is read, and not `stat`, because it escapes a process's name. */
const listMarked = `{ grep -lszxF "$1" /proc/[0-9]*/environ; grep -ls "^Max resident set  *[0-9]*  *$2 " /proc/[0-9]*/limits
  grep -sH ^PPid: /proc/[0-9]*/status; } | awk -F '[/\t]' '
    NF < 5 { marked[$3] = 1; next }
    { parent[$3] = $5 }
    END { for (pid in parent) { up = pid; for (n = 0; n < 999 && up > 1 && !(up in marked); n++) up = parent[up] + 0
      if (up > 1 && up in marked) print pid } }'`

/** SIGKILL is repeated, because a process may fork between the search and the signal. */
const signalMarked = `for _ in 1 2 3 4 5; do pids=$(${listMarked})
  [ -n "$pids" ] && kill -s "$3" $pids; [ -n "$pids" ] && [ "$3" = KILL ] || break; done; true`

/** Waits for the end of its input. Then it sends SIGTERM and SIGHUP, and after 5 s SIGKILL. */
const guardMarked = `read -r _; pids=$(${listMarked}); [ -n "$pids" ] || exit 0
kill -s TERM $pids; kill -s HUP $pids
deadline=$(($(date +%s) + 5)); while [ -n "$(${listMarked})" ] && [ "$(date +%s)" -le $deadline ]; do sleep 0.1; done
${signalMarked}`

const withMarks = (script: string, { variable, rssLimitKib }: SessionMarks, signal: string) =>
  ['/bin/sh', '-c', script, 'sh', variable, String(rssLimitKib * 1024), signal] as const

/** The command that sends a signal, such as `KILL`, to the processes of a session. It needs their user's rights, or root. */
export const signalCommand = (marks: SessionMarks, signal: string) => withMarks(signalMarked, marks, signal)

/** The command that ends the processes of a session when its input is closed, so also when its parent dies. */
export const guardCommand = (marks: SessionMarks) => withMarks(guardMarked, marks, 'KILL')
