package child

// Mode selects one of a system's ways to isolate a child.
type Mode uint8

const (
	// Standard is the only mode on Linux, and the fallback on Windows and macOS.
	Standard Mode = iota
	// Strict is an AppContainer on Windows, and a profile that denies by default on macOS.
	Strict
)

// Options says how Start isolates a child.
type Options struct {
	Mode   Mode
	Memory uint64 // the bytes that a child may commit on Windows, or 0 for no limit; on Linux it calls LimitMemory
}

// Started describes a child that Start has started.
type Started struct {
	Wait    func() error // replaces the command's Wait, and must be called once
	Missing []string     // a sentence for each optional protection that the system refused
}
