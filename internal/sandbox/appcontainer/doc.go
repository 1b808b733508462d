// Package appcontainer manages the Windows AppContainer profile in which tasks run. The profile belongs to the current
// user, needs no administrator, and has no capabilities. This package is separate from the sandbox so that an
// uninstaller need not link an engine.
package appcontainer
