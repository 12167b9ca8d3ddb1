/** The entry point of the worker thread that forwards the packets of a udp overlay, bundled as a separate file. */
import '@cluster/linux-net/udp-tunnel-worker'
