/** Generates the unit that ships local files to a machine: a shell script, passed as standard input, writes them. */

import { isPathWithin } from '@cluster/prelude'
import { hashRenderedUnit } from '../fleet/unit-hash.ts'

/** The permission bits, and the numeric `UID:GID`. Without an owner, the file belongs to root. */
type Attributes = { readonly mode?: number | undefined; readonly owner?: string | undefined }

/** A local file or directory that a Quadlet file references. The default modes are 0644 and 0755. */
export type LocalFile =
  | (Attributes & { readonly kind: 'folder' })
  | (Attributes & { readonly kind: 'file'; readonly bytes: Uint8Array })
  /** The path exists but may not be shipped, which refuses the units. */
  | { readonly kind: 'unreadable'; readonly why: string; readonly remedy: string }

/** Script bytes per `StandardInputData=` line. A multiple of 3 needs no base64 padding; fits fleet's line limit. */
const lineBytes = 1500

const firstLogLine = 'Writing the files in '
const warningPrefix = 'warning: '

/**
 * The shell functions. `$state` holds a record of each path: the checksum, mode and owner that were last submitted.
 * Comparing the record with the new submission and with the disk tells which side has changed. Backups and moves carry
 * the records with the data. `RECORD.earlier` lists the checksums of versions that may be replaced: those of earlier
 * submissions, which a copy without records brings back, and those that an operator has added.
 *
 * The script runs as root in directories that containers can write, so it follows no symbolic link there: `enter`
 * verifies the working directory, and files are prepared in `$state` and then renamed. The container engine does
 * follow links, so `refuselink` fails the start at a link that a container of an earlier version has left.
 */
const functions = `
warn() { printf '${warningPrefix}%s %s\\n' "$root\${path#.}" "$1"; }
exists() { [ -e "$1" ] || [ -L "$1" ]; }
checksum() {
  if [ -f "$1" ] && [ ! -L "$1" ]; then dd if="$1" bs=64K iflag=nofollow,nonblock status=none | sha256sum | cut -c -64; else echo other; fi
}
enter() {
  name=./\${path##*/} parent=\${path%/*}
  cd "$root" && cd -P "$parent" 2> /dev/null && [ "$PWD" = "$root\${parent#.}" ]
}
load() {
  record=$state/$1.record path=$2 mode=$3 owner=\${4:-$self} oldsum= oldmeta=
  [ ! -s "$record" ] || read -r oldsum oldmeta < "$record"
  enter || { warn 'was not written: a link or a file has replaced its directory'; return 1; }
}
save() { printf '%s %s %s\\n%s' "$1" "$mode" "$owner" "$path" > "$state/tmp"; mv "$state/tmp" "$record"; }
setmeta() { chown "$owner" "$1" || warn "does not belong to $owner"; chmod "00$mode" "$1"; }
place() { setmeta "$new"; sync "$new"; mv -fT "$new" "$1"; }
prune() {
  for record in "$state"/*.record; do
    key=\${record##*/}
    case " $* * " in *" \${key%.record} "*) continue ;; esac
    path=$(tail -n +2 "$record")
    inscope || continue
    if read -r oldsum oldmeta < "$record" && [ "$oldsum" != directory ] && enter && exists "$name"; then
      if [ "$(checksum "$name")" = "$oldsum" ]; then rm "$name"; else warn 'is no longer submitted, but stays: it was changed on this machine'; fi
    fi
    rm -f "$record" "$record.earlier"
  done
}
refuselink() {
  path=./$1
  while [ "$path" != . ]; do
    if [ -L "$root/$path" ]; then
      printf '%s is a symbolic link, which a container may have made; remove the link on this machine, then restart this unit\\n' "$root\${path#.}" >&2
      exit 1
    fi
    path=\${path%/*}
  done
}
mountsource() { if exists "$root/$1"; then ismissing=; else ismissing=yes; fi; }
directory() {
  load "$@" || return 0
  exists "$name" || { mkdir -m 700 "$name"; oldmeta="700 $self"; }
  cd -P "$name" 2> /dev/null && [ "$PWD" = "$root\${path#.}" ] || return 0
  [ "$(stat -c '%a %u:%g' .)" != "\${oldmeta:-755 $self}" ] || setmeta .
  save directory
}
conflict() {
  warn "$2 on this machine and stays; to replace it with the submitted version, run on this machine: echo $1 >> $record.earlier; then restart this unit"
  printf '%s %s %s\\n' "$1" "$record.earlier" "$root\${path#.}" >> "$state/conflicts"
}
file() {
  load "$@" || return 0
  sum=$(checksum "$new") found=$(checksum "$name")
  if ! exists "$name"; then
    [ "$sum" = "$oldsum" ] && [ -z "$ismissing" ] || place "$name"
  elif [ "$sum $mode $owner" = "$oldsum $oldmeta" ]; then :
  elif [ -d "$name" ] && [ ! -L "$name" ]; then
    if rmdir "$name" 2> /dev/null; then :
    elif grep -qsx directory "$record.earlier"; then
      aside=$(mktemp -d "$name.replaced-XXXXXX"); mv -T "$name" "$aside"
      warn "was a directory, which is now \${aside#./}"
    else
      conflict directory 'is a directory with content'
      return 0
    fi
    place "$name"
    [ ! -e "$record.earlier" ] || sed -i '/^directory$/d' "$record.earlier"
  elif [ "$found" = "$oldsum" ] || [ "$found" = "$sum" ] || grep -qsxF "$found" "$record.earlier"; then place "$name"
  elif [ "$sum" != "$oldsum" ]; then
    conflict "$found" 'was changed'
    return 0
  fi
  case $oldsum in '' | directory | "$sum") ;; *) echo "$oldsum" >> "$record.earlier" ;; esac
  save "$sum"
}`

/**
 * The unit's [Service] section, which writes the files to the directory `place`.
 *
 * A file is written or removed only if the submission has changed and the file on the machine has not. If both have, the
 * file and its record stay, and the log of each run has a warning.
 *
 * @param named the paths that the units name, some of which may lie inside others
 */
export function renderFileWriterService(
  place: string,
  found: ReadonlyMap<string, LocalFile>,
  named: readonly string[] = [],
): string {
  const lines = ['[Service]', 'Type=oneshot', 'RemainAfterExit=yes', 'ExecStart=/bin/sh -e', 'StandardInput=data']
  const input = base64Lines(renderScript(place, found, ['.'], named))
  return [...lines, ...input.map((line) => `StandardInputData=${line}`)].join('\n')
}

/**
 * The same as a script for `sh -e`, for one of several units that share `place`: it removes no files of the others. Its
 * argument is a file, which gets a line `CHECKSUM RECORD PATH` for each file that has changed on both sides. If CHECKSUM is
 * appended to the file RECORD, the next run replaces PATH. CHECKSUM is `directory` for a directory with content. The script
 * renames that itself: if an operator moved the source of a mount away, the unit would not start without its data.
 */
export const renderSeedScript = (place: string, found: ReadonlyMap<string, LocalFile>): Uint8Array =>
  renderScript(
    place,
    found,
    [...found.keys()].filter((path) => isMountSource(path, found) && !isPlaceholder(path, found)),
  )

/** Whether a directory is empty but for files such as `.gitkeep`. A clone has data in this form, which must remove nothing. */
const isPlaceholder = (path: string, found: ReadonlyMap<string, LocalFile>): boolean =>
  found.get(path)?.kind === 'folder' &&
  ![...found].some(([each, { kind }]) => kind === 'file' && isPathWithin(each, path) && !/(?:^|\/)\.[^/]*$/.test(each))

/** Whether a unit names this path itself, as opposed to a directory above it. */
const isMountSource = (path: string, found: ReadonlyMap<string, LocalFile>): boolean =>
  path === '.' || (found.has(path) && !['.', ...parentsOf(path)].some((parent) => found.has(parent)))

/** @param scope the directories in which files that are no longer submitted are removed */
function renderScript(
  place: string,
  found: ReadonlyMap<string, LocalFile>,
  scope: readonly string[],
  named: readonly string[] = [],
): Uint8Array {
  const patterns = scope.map((path) => `${quoted(path === '.' ? './' : `./${path}/`)}*`)
  const entries = withParents(found)
  const sources = [...found.keys()].filter((path) => named.includes(path) || isMountSource(path, found))
  const script = [
    functions,
    `inscope() { case $path in ${["''", ...patterns].join('|')}) ;; *) return 1 ;; esac; }`,
    `umask 022; self=$(id -u):$(id -g); state=${quoted(recordsDirectoryOf(place))}; new=$state/new; ismissing=`,
    'mkdir -p "$state"; chmod 700 "$state"; exec 9> "$state/lock"; flock 9; rm -f "$new"; : > "$state/conflicts"',
    `[ -d ${quoted(place)} ] || rm -f "$state"/*.record`,
    `mkdir -p ${quoted(place)}; cd -P ${quoted(place)}; root=$PWD; echo "${firstLogLine}$root"`,
    ...sources.sort().map((path) => `refuselink ${quoted(path)}`),
    `prune ${entries.map(([path]) => recordNameOf(path)).join(' ')}`,
    ...entries.flatMap(([path, file]) => [
      // A container cannot delete the source of its mount. If that is gone, an operator asks for a fresh copy.
      ...(isMountSource(path, found) ? [`mountsource ${quoted(path)}`] : []),
      ...commandsFor(path, file),
    ]),
    'rm -f "$new"',
    '[ -z "$1" ] || mv -f "$state/conflicts" "$1"',
  ]
  return new TextEncoder().encode(`${script.join('\n')}\n`)
}

/** The warnings of the last run of a unit that writes files, from the messages of its log. */
export const fileWriterWarnings = (log: readonly string[]): readonly string[] =>
  log
    .slice(log.findLastIndex((line) => line.startsWith(firstLogLine)) + 1)
    .flatMap((line) => (line.startsWith(warningPrefix) ? [line.slice(warningPrefix.length)] : []))

/** The directory with the script's records of the files in `place`. Only root can enter it. */
export const recordsDirectoryOf = (place: string): string => `${place}.state`

/**
 * The path, relative to its `place`, that a file of `recordsDirectoryOf` describes, and the checksum that was last
 * submitted for it. `undefined` unless the script could have written this text under this name.
 */
export function parseFileRecord(name: string, text: string) {
  const [, checksum, written] = /^(?:([\da-f]{64})|directory) [0-7]{1,4} \d+:\d+\n(\.|\.\/[^\0]+)$/.exec(text) ?? []
  if (written === undefined || /\/\.{0,2}(?:\/|$)/.test(written)) return undefined
  const path = written.replace(/^\.\//, '')
  return name === `${recordNameOf(path)}.record` ? { path, checksum } : undefined
}

/** A hash, because a path may be too long for a file name. */
const recordNameOf = (path: string): string => hashRenderedUnit(new TextEncoder().encode(path))

/** The directories above a relative path, outermost first. */
const parentsOf = (path: string): readonly string[] =>
  [...path.matchAll(/\//g)].map(({ index }) => path.slice(0, index))

/** Adds the directories above the files, and sorts so that the content of each directory follows it. */
function withParents(found: ReadonlyMap<string, LocalFile>): readonly (readonly [string, LocalFile])[] {
  const shipped = [...found].filter(([, { kind }]) => kind === 'file' || kind === 'folder')
  const parents = shipped.flatMap(([path]) => parentsOf(path).map((parent) => [parent, { kind: 'folder' }] as const))
  const sortKey = (path: string): string => (path === '.' ? '' : path.replaceAll('/', '\0'))
  return [...new Map([...parents, ...shipped])].sort(([one], [other]) => (sortKey(one) < sortKey(other) ? -1 : 1))
}

function commandsFor(path: string, file: LocalFile): readonly string[] {
  const argumentsOf = ({ mode, owner }: Attributes, defaultMode: number): string =>
    [recordNameOf(path), quoted(path === '.' ? path : `./${path}`), (mode ?? defaultMode).toString(8), owner ?? '']
      .join(' ')
      .trimEnd()
  if (file.kind === 'folder') return [`directory ${argumentsOf(file, 0o755)}`]
  if (file.kind !== 'file') return []
  // Text is not encoded a second time, so that the unit stays small.
  const text = new TextDecoder('utf-8', { ignoreBOM: true }).decode(file.bytes)
  const print = /[\0\ufffd]/.test(text)
    ? `printf %s '${base64Lines(file.bytes).join('')}' | base64 -d`
    : `printf %s ${quoted(text)}`
  return [`${print} > "$new"`, `file ${argumentsOf(file, 0o644)}`]
}

const base64Lines = (bytes: Uint8Array): readonly string[] =>
  Array.from({ length: Math.ceil(bytes.length / lineBytes) }, (_, index) =>
    btoa(String.fromCharCode(...bytes.subarray(index * lineBytes, (index + 1) * lineBytes))),
  )

const quoted = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`
