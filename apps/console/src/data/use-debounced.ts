import { useEffect, useState } from 'react'

/** The value, once it has stayed the same for `ms`. For queries that are too costly to ask at each key press. */
export function useDebounced<Value>(value: Value, ms: number): Value {
  const [settled, setSettled] = useState(value)
  useEffect(() => {
    const timer = setTimeout(() => setSettled(value), ms)
    return () => clearTimeout(timer)
  }, [value, ms])
  return settled
}
