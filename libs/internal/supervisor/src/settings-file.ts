/** Saves the settings that a client (unit manager) last sent, so that a new supervisor has them before one connects. */

import { join } from 'node:path'
import { writeFileAtomicSync } from '@cluster/fs'
import { readTextOrEmpty, tryParseJson } from './best-effort.ts'
import { type SupervisorSettings, settingsSchema } from './wire.ts'

const settingsPath = (directory: string): string => join(directory, 'settings.json')

/** The saved settings; the defaults if no manager has connected yet. */
export const readSettings = (directory: string): SupervisorSettings =>
  tryParseJson(settingsSchema, readTextOrEmpty(settingsPath(directory))) ?? { environment: {} }

export function writeSettings(directory: string, settings: SupervisorSettings): void {
  writeFileAtomicSync(settingsPath(directory), JSON.stringify(settings), { mode: 0o600 })
}
