/** The last settings that a manager sent to its supervisor, for a supervisor that starts before there is a manager. */

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { writeFileAtomicSync } from '@cluster/fs'
import { defaultSettings, parseSettings, type SupervisorSettings } from './wire.ts'

const settingsPath = (directory: string): string => join(directory, 'settings.json')

export function readSettings(directory: string): SupervisorSettings {
  try {
    return parseSettings(JSON.parse(readFileSync(settingsPath(directory), 'utf8')))
  } catch {
    // No manager has connected yet; the first one sends its settings.
    return defaultSettings
  }
}

export function writeSettings(directory: string, settings: SupervisorSettings): void {
  writeFileAtomicSync(settingsPath(directory), JSON.stringify(settings), { mode: 0o600 })
}
