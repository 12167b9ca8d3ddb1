/** The entry point of the embedded store's worker threads, bundled as a separate file. */
import '@cluster/kv-server/worker'
