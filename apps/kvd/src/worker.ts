/** Entry point of the store's worker threads, bundled next to the program. */
import '@cluster/kv-server/worker'
