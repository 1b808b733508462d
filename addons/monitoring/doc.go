// Package monitoring shows an operator what a cluster uses and how fast it works. This package holds the command
// sheaf operator usage and the server for Go's profiler. Package exporter serves Prometheus's metrics. Whether the
// cluster is healthy is decided in the core, by coordinator/health.
//
// # What it needs from the core
//
// The exporter implements addon.Monitor, and reads addon.Probes. The command reads one route of the API.
//
// # How it is tested
//
// The command and the profiler have unit tests. coordinator/metrics_test.go scrapes a real node, and checks that it has
// every series that the dashboards and alerts in deploy use.
package monitoring
