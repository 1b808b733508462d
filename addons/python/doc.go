// Package python helps Sheaf run Python scripts unchanged. Its subpackages compare what the cpython add-on reads in a
// script with the job's arguments and the local files. This package has the commands for the WebAssembly build of CPython:
// sheaf app python shows it, and sheaf operator python publishes it on a cluster.
//
// # What it needs from the core
//
// The planner calls package scripts through the interfaces in publisher/software, and publisher/local calls package
// trials. Runtimes and packed modules come from the cpython add-on.
// The commands try a runtime with publisher/local, and upload it like any other program.
//
// # How it is tested
//
// The subpackages have table-driven tests and fuzz targets. The CI parts "python" and "science" build the real
// runtimes, and run scripts with them on this machine and on clusters.
package python
