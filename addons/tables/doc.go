// Package tables has the commands for parameter sweeps. sheaf job table shows parameters and results as a table, a CSV
// file or a plot, sheaf job extend adds points to a sweep, and sheaf job retry runs its failed and cancelled tasks
// again. sheaf job run and sheaf job submit print their tables with the same Flags and Printer, and a Gatherer merges
// the files of all tasks for --gather. The subpackage plot draws the plots. The hidden sheaf job stream runs the jobs of
// the Python package's streams. With --prompt, the rows of a user's table become requests to a model, and the Printer
// writes those rows with their answers.
//
// # What it needs from the core
//
// Package publisher/table turns outputs into rows, and package publisher reads fetched directories and plans the jobs
// that continue a sweep. A cluster's rows come from cluster.Client.ReadTable, which also serves publisher.Backend and
// draws the publisher's sample. The sheaf command supplies a WatchFunc. The coordinator needs no hook.
//
// # How it is tested
//
// The tests here read tables from an in-memory cluster (lab/sweeptest) while jobs are cancelled, continued and
// corrected, and while the leader fails. The scripts sweep, sweep_cancelled, sweep_warnings, environment_sweep and
// array in cmd/sheaf/testdata/script run the commands themselves, and publisher/python/tests/test_stream.py
// runs and kills streams.
package tables
