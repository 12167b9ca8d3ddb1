/** `fleetctl init`: writes a first unit for the program in a directory, without contacting fleetd. Not in the original. */
import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { defineCommand, type Invocation, stringFlag } from '@cluster/cli'
import { planFirstUnit, shellQuoted } from '@cluster/fleet-ops/internal'
import { errnoOf, escapeControlCharacters } from '@cluster/prelude'
import { parseDomain } from '@cluster/unit-file/internal'
import type { CommandContext } from '../context.ts'
import { printDone, printErrorLines, printFailure, printUsage } from '../print/messages.ts'

const initFlags = {
  command: stringFlag({ placeholder: 'COMMAND', help: 'The shell command that starts the program; it gets $PORT' }),
  domain: stringFlag({ placeholder: 'NAME', help: 'The public host name at which the edge serves it' }),
}

async function run(
  context: CommandContext,
  { args: [path = '.'], flags }: Invocation<typeof initFlags>,
): Promise<number> {
  const domain = flags.domain === '' ? undefined : parseDomain(flags.domain)
  if (flags.domain !== '' && domain === undefined)
    return printUsage(context, '--domain takes a public host name, without https://', 'init --domain shop.example.org')
  if (/\p{Cc}/u.test(flags.command))
    return printUsage(context, '--command takes one line', "init --command 'python3 app.py'")
  const directory = await context.files.openDirectory(path)
  if (directory === undefined)
    return printErrorLines(
      context,
      `There is no directory ${path}`,
      'To make this machine the first of a cluster: fleetctl cluster init',
    )
  const planWith = (command = '') =>
    planFirstUnit(directory.tree, { directoryName: directory.name, domain, command: command.trim() || undefined })

  let plan = planWith(flags.command)
  if (plan.kind === 'needs-command')
    plan = planWith(
      await context.io.askAtTerminal(
        `Found ${plan.found}. Which command starts it? (None, if it is a site that you have yet to build.) `,
        context.signal,
      ),
    )
  const apply = `fleetctl apply ${shellQuoted(path)}`
  switch (plan.kind) {
    case 'compose': {
      const line =
        domain &&
        `For HTTPS, add this to its web service: x-fleet: {Domain: ${domain.name}:${domain.port ?? 'CONTAINER_PORT'}}`
      return printDone(context, `Nothing to write: "${apply}" takes ${plan.path} as it is.`, ...(line ? [line] : []))
    }
    case 'has-units':
      return printErrorLines(
        context,
        escapeControlCharacters(`Nothing done: ${plan.path} exists`),
        `Edit it, and run: ${apply}`,
      )
    case 'invalid-file':
      return printErrorLines(
        context,
        escapeControlCharacters(`Nothing done: ${join(path, plan.path)}:${plan.line}: ${plan.message}`),
        'Correct that line, and run this command again',
      )
    case 'needs-command':
      return printUsage(
        context,
        `Found ${plan.found}. If it is a site with a build step, build it first. Otherwise name the command that starts it`,
        `init --command '${plan.example}'`,
      )
    case 'files':
      await createFiles(path, plan.files)
      return printDone(
        context,
        `Found ${plan.found}, and wrote ${Object.keys(plan.files).join(' and ')}.`,
        ...(plan.publicFolder
          ? [
              `Every visitor will be able to read all files in ${join(path, plan.publicFolder)}, except hidden files and what git ignores.`,
            ]
          : []),
        ...(plan.preparation ? [`The machines install no dependencies, so fetch them here: ${plan.preparation}`] : []),
        ...(plan.envSecret
          ? [
              `.env is not shipped. To use it, uncomment the two lines for .env in the unit file, and run: fleetctl secret set ${plan.envSecret} < ${shellQuoted(join(path, '.env'))}`,
            ]
          : []),
        `To deploy: ${apply}${plan.application === undefined ? '' : ` --name ${plan.application}`}`,
      )
    default:
      return plan satisfies never
  }
}

/** Creates all files or none, and overwrites none. */
async function createFiles(directory: string, files: Readonly<Record<string, string>>): Promise<void> {
  const created: string[] = []
  for (const [name, text] of Object.entries(files)) {
    const path = join(directory, name)
    await writeFile(path, text, { flag: 'wx' }).catch(async (error: unknown) => {
      for (const each of errnoOf(error) === 'EEXIST' ? created : [...created, path]) await rm(each, { force: true })
      throw error
    })
    created.push(path)
  }
}

export const command = defineCommand({
  usage: '[--domain NAME] [--command COMMAND] [DIRECTORY]',
  description:
    'Recognizes a Node or Python program, a static site, an executable or a Dockerfile, and writes a short unit for it.\n' +
    'It builds nothing, and overwrites nothing. A Compose project needs no unit.',
  examples: [
    { line: 'fleetctl init --domain shop.example.org', about: 'For the program in this directory' },
    { line: "fleetctl init --command 'gunicorn --bind :$PORT app:app'", about: 'With a command of your own' },
  ],
  flags: initFlags,
  argsMax: 1,
  run: (context: CommandContext, invocation) =>
    run(context, invocation).catch((error: unknown) => printFailure(context, 'Nothing done: ', error)),
})
