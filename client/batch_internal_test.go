package client

// BreakJournal makes every further use of the journal fail.
func (a *Agent) BreakJournal() error { return a.journal.Close() }
