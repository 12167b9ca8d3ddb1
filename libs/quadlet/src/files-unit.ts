/** Generates the unit that ships local files to a machine: a shell script, passed as standard input, writes them. */

/** A local file or directory that a Quadlet file references. */
export type LocalFile =
  | { readonly kind: 'folder' }
  | { readonly kind: 'text'; readonly text: string }
  /** The path exists but cannot be shipped as text. */
  | { readonly kind: 'unreadable'; readonly why: string; readonly remedy: string }

/** Script bytes per `StandardInputData=` line. A multiple of 3 needs no base64 padding; fits fleet's line limit. */
const lineBytes = 1500

/**
 * The unit's [Service] section. Files that start with `#!` are made executable. Files that an earlier version of the
 * unit wrote are removed if they are no longer in the set; files that containers wrote are kept.
 */
export function renderFileWriterService(place: string, found: ReadonlyMap<string, LocalFile>): string {
  const all = [...found].sort(([one], [other]) => (one < other ? -1 : 1))
  const texts = all.flatMap(([path, file]) => (file.kind === 'text' ? [{ path: quoted(`./${path}`), ...file }] : []))
  const folders = all.map(([path, { kind }]) => (kind === 'folder' ? `./${path}` : `./${path}`.replace(/\/[^/]*$/, '')))
  const list = quoted(`${place}.list`)
  const script = [
    `mkdir -p ${quoted(place)}; cd ${quoted(place)}; touch ${list}`,
    `names() { printf '%s\\0' ${texts.map(({ path }) => path).join(' ')} | sort -z; }`,
    `names | comm -z -13 - ${list} | xargs -0 rm -f; names > ${list}`,
    ...[...new Set(folders)].map((folder) => `mkdir -p ${quoted(folder)}`),
    ...texts.map(({ path, text }) => `printf %s ${quoted(text)} > ${path}`),
    ...texts.filter(({ text }) => text.startsWith('#!')).map(({ path }) => `chmod +x ${path}`),
  ]
  const input = new TextEncoder().encode(`${script.join('\n')}\n`)
  const lines = ['[Service]', 'Type=oneshot', 'RemainAfterExit=yes', 'ExecStart=/bin/sh -e', 'StandardInput=data']
  for (let at = 0; at < input.length; at += lineBytes) {
    lines.push(`StandardInputData=${btoa(String.fromCharCode(...input.subarray(at, at + lineBytes)))}`)
  }
  return lines.join('\n')
}

const quoted = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`
