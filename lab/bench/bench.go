// Package bench has the commands of sheaf bench, with which operators and volunteers measure their own machines. It is
// linked into sheaf, so benchmarks for developers belong in package trials.
package bench

// Command is sheaf bench.
type Command struct {
	Cluster benchClusterCommand `cmd:"" help:"Measure how many tasks a cluster handles per second, and how fast it answers."`
	Sandbox benchSandboxCommand `cmd:"" help:"Compare programs in the sandbox with native ones."`
	Matrix  benchMatrixCommand  `cmd:"" help:"Measure how fast tasks multiply matrices."`
}
