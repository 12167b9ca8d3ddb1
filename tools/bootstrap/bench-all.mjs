/** `npm run bench -- all`. The page declares the commands, so the reports have the settings that it states. */
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { repository } from './prepare.mjs'

/** The commands in the table of "How it was measured", as lines for a shell. */
export function commandsOfPage(markdown) {
  const [, section = ''] = markdown.split('\n## How it was measured\n')
  const rows = section.match(/^\|.*/gm) ?? []
  return rows.flatMap((row) => Array.from(row.matchAll(/`([^`]+)`/g), ([, command]) => command))
}

/**
 * Runs each command that has no report in `folder` yet, and saves what it prints. What a failed one has printed goes
 * into `NAME.failed.md`. Ctrl-C ends this process together with the command.
 *
 * @returns the commands that have failed
 */
export function saveReports(commands, { folder, env, say }) {
  mkdirSync(folder, { recursive: true })
  const failed = []
  for (const [at, command] of commands.entries()) {
    const path = `${folder}/${command.replace('npm run bench -- ', '').replaceAll(/\W+/g, '-')}`
    const isSaved = existsSync(`${path}.md`)
    say(`[${at + 1}/${commands.length}] ${command}${isSaved ? ': has a report already' : ''}`)
    if (isSaved) continue
    const options = { shell: true, cwd: repository, env, encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] }
    const { status, stdout } = spawnSync(command, options)
    rmSync(`${path}.failed.md`, { force: true })
    writeFileSync(status === 0 ? `${path}.md` : `${path}.failed.md`, `\`${command}\`\n\n${stdout}`)
    if (status !== 0) failed.push(command)
  }
  return failed
}
