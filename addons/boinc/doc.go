// Package boinc lets unmodified BOINC clients compute for a cluster, and turns a BOINC project's application into a job
// file. This package has the commands, sheaf operator boinc and sheaf import boinc. Package gateway speaks BOINC's
// protocol on a coordinator, boincapp is the program that BOINC clients run, formats defines what passes between the
// two, and boincimport reads existing projects. Packages boincmove and sqldump read the accounts of a project whose
// server a cluster replaces.
//
// # What it needs from the core
//
// The gateway is served by a coordinator, reads its replicated state, and hands out the same attempts as other clients
// get. BOINC's accounts and the signed application are part of that state, so their log commands stay in the core. The
// program computes in the core's sandbox, and the commands reach a cluster through coordinator/admin.
//
// # How it is tested
//
// The gateway's tests run simulated BOINC clients against in-process clusters, and fuzz its parsers. The scripts
// boinc_sign and boinc_import in cmd/sheaf cover the commands. The CI part "operation" runs BOINC's own client, and
// imports applications that use BOINC's own library and wrapper. The part "migration" moves a project under attached
// clients.
package boinc
