// Package commons lets institutions share computing power on terms that anyone can check: policy and prices, partner
// clusters, trusted sites, carbon accounting, and audits of the public log. This package has the commands: sheaf log,
// sheaf statement, sheaf job quote and bill, and sheaf operator policy, admit, sites, partners and successor.
//
// # What it needs from the core
//
// The policy, agreements and bills are replicated state, so the core stores and enforces them, by the rules in
// task/charter. The commands change them through coordinator/admin, visit partners through publisher/account, and read
// the public log with internal/integrity/publiclog. A quote first tries the job with the porting add-on. Packages
// forecasts, loans, grids and terms run inside a coordinator.
//
// # How it is tested
//
// Unit tests give the audit forged log entries, and ask for quotes from partners that lie or hang. In cmd/sheaf, other
// tests tamper with a cluster's log, and the scripts commons, log, shares, sites and partners_operator run the commands
// against real coordinators. Package logcopy is tested against the log's server, in coordinator/ledgerlog.
package commons
