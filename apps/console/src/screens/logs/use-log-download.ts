import type { Notice, QueryOf } from '@cluster/cluster-view'
import { useEffect, useState } from 'react'
import { useClient } from '../../data/hooks.ts'
import { saveFile } from '../../ui/save-file.ts'

/** Saves the lines that a query selects, also those that the page does not hold. `lines` is present while it reads. */
export function useLogDownload(query: QueryOf<'logFile'>) {
  const client = useClient()
  const [asked, setAsked] = useState<QueryOf<'logFile'>>()
  const [lines, setLines] = useState(0)
  const [notices, setNotices] = useState<readonly Notice[]>([])
  useEffect(() => {
    if (asked === undefined) return undefined
    const pieces: Blob[] = []
    return client.subscribe('logFile', asked, (update) => {
      if ('error' in update) setNotices([{ tone: 'failed', lines: ['The download has failed.', ...update.error] }])
      else if (update.value.kind === 'text') {
        pieces.push(new Blob([update.value.text]))
        return setLines(update.value.lines)
      } else {
        saveFile(update.value.fileName, new Blob(pieces, { type: 'text/plain' }))
        setNotices(update.value.warnings.map((warning) => ({ tone: 'waiting', lines: [warning] })))
      }
      setAsked(undefined)
    })
  }, [client, asked])
  return {
    lines: asked && lines,
    notices,
    start(): void {
      setLines(0)
      setNotices([])
      setAsked(query)
    },
    cancel: (): void => setAsked(undefined),
  }
}
