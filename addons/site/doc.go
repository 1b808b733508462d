// Package site is a coordinator's website: its pages and their live figures, the tables and plots of results, and the
// downloads and the browser client for volunteers. Package summary computes the figures, and package web has the
// templates.
//
// Pages are built from this node's own state, so they work without a leader, and they say when that state is old.
// Except for the operator's details on /health, they show only public data.
//
// # What it needs from the core
//
// A Site reads the state, the public log, the public blobs and the coordinators' health through addon.Core. The node
// mounts its Routes, calls Run, and validates profiles, news, pictures and names with content.Preparers. These are
// part of the replicated state, so the core stores them.
//
// # How it is tested
//
// The tests in web render pages from fixed data, including names that contain markup. Those in lab/coordinatortest
// request pages from whole clusters in memory, and .ci/browser opens them in a real browser.
package site
