// Package publisher is what a publisher's commands share: it reads job files, plans what a submission uploads and
// signs, lays fetched results out as a folder, and verifies such a folder offline.
//
//   - Load reads a job file, and JobFile.Plan turns it into a specification
//     with the blobs that it names; BuildProgram makes of a compiler's output
//     what is shipped.
//   - Fetch writes a job's results into a folder, from any Source.
//   - Verify recomputes everything that such a folder says, with nothing but
//     the folder.
//   - LoadChain, ChainFile.PlanWith, FetchChain and VerifyChain do the same
//     for jobs that go on from results. A ChainFolder holds an ordinary fetched
//     folder for each of them.
//
// It promises that inputs and outputs of any size pass through a small buffer; that nothing a coordinator answers is
// believed before it was checked, nor written outside of the folder; and that Fetch can be interrupted anywhere, by a
// full disk or a power cut too, and be repeated. (Outputs are not forced to the disk one by one, as there may be a
// million: after a power cut Verify names what is missing, and Fetch brings it.) Only Fetch starts goroutines, and they
// have ended when it returns. Except to build an environment, the package opens no connection.
// It holds no key, and never deletes what it did not write.
//
// # From a job file to a plan
//
// A JobFile only describes a job. A yamlReader fills it in (jobfile*.go), also for a CommandLine, and a planner turns it
// into a Plan (plan*.go). The planner handles programs, inputs and limits itself. For scripts, environments and container
// images it asks add-ons, in the terms of package software. Only addons.go imports them.
//
// # A fetched folder
//
//	manifest.json          what was fetched: Manifest as JSON
//	spec.bin               the job's specification, as it was submitted
//	results-0.ndjson       the results of level 0: one ResultLine a line, in
//	                       task order; results-1.ndjson and so on for the
//	                       levels of a reduction
//	tasks/0000000007/      the outputs of task 7 of level 0: stdout, stderr,
//	                       out/...; only what is not empty is there, and
//	                       tasks without any output have no folder
//	stdout                 with "collect: concat": the standard outputs of all
//	                       tasks of level 0, one after the other in task
//	                       order; they are then not under tasks/
//	reduced/               with a reduction: the outputs of its last level
//	provisional.ndjson     results of level 0 that were not final, and in
//	                       provisional/0000000007/ their outputs
//	index/                 the parameters of a job that is split by a table
//	sheaf.lock             the packages of a job that ran in an environment
//	errata.ndjson          results that turned out to be wrong; the places above
//	                       have the corrections, and originals/ the wrong outputs
//	job.yaml               repeats the job, with the files in inputs/ and blobs/
//	commitment.tlog-proof  of a job that is or was private
//	table.csv              with "collect: table": what ReadTable gives
//
// Of the levels between, only the results are kept. While Fetch runs there are also .lock, .parts/, stdout.part and
// inputs.part/.
//
// # What protects which byte
//
// A job's result root is an RFC 6962 tree over the results of level 0, its reduce root one over those of the last
// level. A leaf holds a task's number, how it ended, and the digest of its list of outputs, which holds the name, the
// size and the SHA-256 of each. So these, and every byte of every output, follow from the two roots. The manifest names
// the digests of spec.bin and of each file of results, and ends with a checksum of itself, so no byte of the folder can
// change by accident and stay unnoticed.
//
// Against somebody who changes the folder on purpose, and computes the checksums anew, it protects only what follows
// from values that are known from elsewhere (VerifyOptions). The job's ID covers its specification, and so the programs
// and inputs, unless Report.Unbound is set. Manifest.Fingerprint covers the ID, the specification, the roots and the
// errata. Nothing covers the manifest's project, publisher, state and statement; work, attempts, agreed, wrong, why and
// reused_from in a line of results; or anything that is provisional.
//
// Files that desktops leave behind (.DS_Store, Thumbs.db, desktop.ini) are neither refused nor verified.
package publisher
