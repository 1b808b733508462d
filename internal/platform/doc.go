// Package platform controls processes in ways that the standard library does not offer: it ties a child's life to its
// parent's, and makes a busy process wake less often. Both work only on Linux. The packages below it halt a stuck
// process, measure what processes use, and call a browser.
package platform
