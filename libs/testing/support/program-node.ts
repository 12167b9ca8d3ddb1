/** Tests start programs with `process.execPath`. Under `npm test` that is the host's Node, not the one of the tests. */
process.execPath = process.env['CLUSTER_TEST_PROGRAM_NODE'] ?? process.execPath
