/** The last settings that a manager sent to its supervisor, for a supervisor that starts before there is a manager. */

import { join } from 'node:path'
import { writeFileAtomicSync } from '@cluster/fs'
import { parseJsonWith, readTextOrEmpty } from './best-effort.ts'
import { type SupervisorSettings, settingsSchema } from './wire.ts'

const settingsPath = (directory: string): string => join(directory, 'settings.json')

/** The saved settings; the defaults if no manager has connected yet. */
export const readSettings = (directory: string): SupervisorSettings =>
  parseJsonWith(settingsSchema, readTextOrEmpty(settingsPath(directory))) ?? { environment: {} }

export function writeSettings(directory: string, settings: SupervisorSettings): void {
  writeFileAtomicSync(settingsPath(directory), JSON.stringify(settings), { mode: 0o600 })
}
