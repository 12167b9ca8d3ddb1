/** Finds configurations that name the resolver of Docker's networks. podman's has another address, so their lookups fail. */
import { type SourceProblem, warningAt } from './problem.ts'

/** Warns of the first ten lines of a file that have its address outside a comment. */
export function warnOfDockerResolver(path: string, text: string): readonly SourceProblem[] {
  if (!text.includes('127.0.0.11') || text.includes('\0') || path.endsWith('.md')) return []
  const message = "127.0.0.11 is Docker's resolver, and does not answer under podman"
  const remedy =
    'services keep their addresses, so in nginx remove resolver and write the name without a variable; in HAProxy write parse-resolv-conf; elsewhere use the server of /etc/resolv.conf'
  return text
    .split('\n')
    .flatMap((line, index) =>
      /(?<![\d.])127\.0\.0\.11(?!\d)/.test(line.replace(/(?:^|\s)#.*/s, ''))
        ? warningAt({ path, line: index + 1 }, message, remedy)
        : [],
    )
    .slice(0, 10)
}
