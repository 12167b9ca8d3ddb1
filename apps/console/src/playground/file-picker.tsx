import { useEffect, useEffectEvent, useState } from 'react'
import { Button, FileTrigger } from 'react-aria-components'
import { Icon } from '../ui/icon.tsx'
import type { Control } from './model/controls.ts'

type FilePickerProps = {
  readonly onControl: (control: Control) => void
  readonly onProblem: (line: string) => void
}

const sizeBytesMax = 1024 * 1024

/** Takes unit files from a dialog, or from a drop anywhere on the page. */
export function FilePicker({ onControl, onProblem }: FilePickerProps) {
  const [isOver, setIsOver] = useState(false)

  async function take(list: FileList | null | undefined): Promise<void> {
    const files = [...(list ?? [])]
    if (files.length === 0) return
    if (files.some(({ size }) => size > sizeBytesMax)) return onProblem('A file is larger than 1 MiB; leave it out.')
    try {
      const texts = await Promise.all(files.map(async (file) => [file.name, await file.text()]))
      onControl({ kind: 'add-files', files: Object.fromEntries(texts) })
    } catch {
      onProblem('A folder cannot be read; choose the files in it.')
    }
  }
  const onDrag = useEffectEvent((event: DragEvent) => {
    if (event.dataTransfer?.types.includes('Files') !== true) return
    event.preventDefault()
    // A drag that leaves the window has no related target.
    setIsOver(event.type === 'dragover' || (event.type === 'dragleave' && event.relatedTarget !== null))
    if (event.type === 'drop') void take(event.dataTransfer.files)
  })
  useEffect(() => {
    const listening = new AbortController()
    for (const type of ['dragover', 'dragleave', 'drop'] as const)
      addEventListener(type, (event) => onDrag(event), { capture: true, signal: listening.signal })
    return () => listening.abort()
  }, [])

  return (
    <>
      <FileTrigger allowsMultiple onSelect={take}>
        <Button className="button">
          <Icon name="plus" />
          Your unit files
        </Button>
      </FileTrigger>
      {isOver && (
        <div className="toolbar-drop">
          <b>Drop unit files or Quadlet files</b>
          They start on the simulated machines, and never leave this tab.
        </div>
      )}
    </>
  )
}
