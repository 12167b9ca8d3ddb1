/** Reads what a unit's text says about its placement, beyond the requirements of fleet 1.0. */
import {
  type DataPolicy,
  dataPolicyOf,
  describeUnit,
  fleetSettingKeys,
  readFleetSettings,
  type UnitOption,
} from '@cluster/unit-file/internal'
import type { PlacementSettings, Unit } from './model.ts'

/** The placement settings of a unit; `undefined` if it is no oneshot, and has no key of `fleetSettingKeys`, no data, no published port and no fixed container name. */
export function readPlacementSettings(name: string, options: readonly UnitOption[]): PlacementSettings | undefined {
  const hasKeys = options.some(
    ({ section, name: key }) => section === 'X-Fleet' && Object.hasOwn(fleetSettingKeys, key),
  )
  const { data, publishedPorts, containerNames, isOneshot } = describeUnit({ name, options })
  const keepsData = data.declared.length > 0
  if (!hasKeys && !keepsData && !isOneshot && publishedPorts.length + containerNames.length === 0) return undefined
  const settings = readFleetSettings(name, options)
  const { ports, spread, sticky, maxUnavailable, companionPorts } = settings
  return {
    hasKeys,
    keepsData,
    dataKeys: data.keys.length === 0 ? undefined : data.keys,
    sticky,
    hasBudget: maxUnavailable !== undefined,
    ...(isOneshot && { isOneshot }),
    spread,
    maxPer: Object.keys(settings.maxPer).length === 0 ? undefined : settings.maxPer,
    priority: settings.priority,
    ports: ports.flatMap(({ port, protocol }) => (port === 'auto' ? [] : `${port}/${protocol}`)),
    publishedPorts,
    containerNames: containerNames.length === 0 ? undefined : containerNames,
    companionPorts,
    machineLabels: settings.machineLabels.length === 0 ? undefined : settings.machineLabels,
    secretOnly: settings.secretOnly.length === 0 ? undefined : settings.secretOnly,
    needs: Object.keys(settings.needs).length === 0 ? undefined : settings.needs,
  }
}

/** What follows from a unit's data and its `Sticky=`. */
export const unitDataPolicy = ({ settings, requirements }: Pick<Unit, 'settings' | 'requirements'>): DataPolicy =>
  dataPolicyOf({ hasData: settings?.keepsData === true, sticky: settings?.sticky, isGlobal: requirements.global })
