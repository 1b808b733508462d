// Package certificates gives a coordinator a certificate that browsers and BOINC clients trust, from files or from an
// ACME authority such as Let's Encrypt. It also holds the command sheaf operator certificate. An unusable certificate
// never replaces a working one. Only Source.Run starts goroutines.
//
// # What it needs from the core
//
// Source implements front.Source, and reaches a node through addon.Set. Package coordinator/front decides in each
// handshake whether the caller gets this certificate or the cluster's own.
//
// # How it is tested
//
// The tests make real handshakes, as browsers and as current and released clients. CI also runs them against Pebble,
// Let's Encrypt's test server. In cmd/sheaf, the script public.txt runs the command.
package certificates
