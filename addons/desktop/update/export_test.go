package update

// At is the program at a path.
func At(path string) Program { return Program{path} }

// Run runs a program as a probe does.
var Run = run
