/** The tabs that several screens have. Their code is loaded when one is opened. */
import { lazy } from 'react'

export const LogView = lazy(async () => ({ default: (await import('./logs/log-view.tsx')).LogView }))
export const UnitsUsage = lazy(async () => ({ default: (await import('./usage/usage-view.tsx')).UnitsUsage }))
export const MachineUsage = lazy(async () => ({ default: (await import('./usage/usage-view.tsx')).MachineUsage }))
