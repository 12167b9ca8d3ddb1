import { createMemoryDisk, dropAllUnsyncedWrites } from '@cluster/testing/memory-disk'
import { expect, it } from 'vitest'
import { createForceNewClusterMarker } from './force-marker.ts'

it('the marker that another log has left in the directory is ignored, and replaced', () => {
  const markerOf = createForceNewClusterMarker('/data', createMemoryDisk(['/data']))
  const [old, restored] = [markerOf('a1 aa'), markerOf('b2 bb')]
  old.set(true)
  expect([old.isSet(), restored.isSet()]).toEqual([true, false])
  restored.set(true)
  expect([old.isSet(), restored.isSet()]).toEqual([false, true])
  restored.set(false)
  expect(restored.isSet()).toBe(false)
})

it('a marker whose content was lost in a crash counts as set', () => {
  const disk = createMemoryDisk(['/data'])
  disk.open('/data/.forced', 'create').close()
  expect(createForceNewClusterMarker('/data', disk)('a1 aa').isSet()).toBe(true)
})

it('setting and clearing the marker both survive a power cut', () => {
  let disk = createMemoryDisk(['/data'])
  for (const isSet of [true, false]) {
    createForceNewClusterMarker('/data', disk)('a1 aa').set(isSet)
    disk = disk.crash(dropAllUnsyncedWrites)
    expect(createForceNewClusterMarker('/data', disk)('a1 aa').isSet()).toBe(isSet)
  }
})
