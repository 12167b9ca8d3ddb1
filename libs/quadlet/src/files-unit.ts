/** The unit that brings files to a machine: a shell script that writes them, as the input of a service. */

/** What lies beside the Quadlet files. */
export type FileBeside =
  | { readonly kind: 'folder' }
  | { readonly kind: 'text'; readonly text: string }
  /** There is something, but no text; `why` names what, `remedy` what to do. */
  | { readonly kind: 'unreadable'; readonly why: string; readonly remedy: string }

/** Bytes in a line of the unit: a multiple of 3, so that each line is whole in base64, and short enough for fleet. */
const lineBytes = 1500

/**
 * The [Service] section. A script is made executable. Files that an earlier text wrote are removed if they have left the
 * folder; what containers wrote there stays.
 */
export function filesService(place: string, found: ReadonlyMap<string, FileBeside>): string {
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
