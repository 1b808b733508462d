package gate

// otherFiles is how many file descriptors a process needs for its log, blobs and peers.
const otherFiles = 1024

// Most is how many connections a process can have of those that it would like, with the file descriptors that the
// system gives it. Go has raised its own soft limit to the hard one by then.
func Most(wanted int) int { return mostOf(wanted, files()) }

// mostOf is Most for so many descriptors; 0: no limit. Of few, half are for the rest.
func mostOf(wanted int, files uint64) int {
	if files == 0 || files > 1<<30 {
		return wanted
	}
	return max(1, min(wanted, int(files-min(otherFiles, files/2))))
}

// filesPerClient is what a client's connection costs: its socket, and the file or the connection to the leader that
// its request uses.
const filesPerClient = 2

// Clients is Most for connections whose requests need a second descriptor.
func Clients(wanted int) int { return clientsOf(wanted, files()) }

func clientsOf(wanted int, files uint64) int {
	return max(1, mostOf(wanted*filesPerClient, files)/filesPerClient)
}

// Strangers is Most for a second port, whose callers only stay if they prove who they are. Until then they share an
// eighth of all descriptors.
func Strangers(wanted int) int { return strangersOf(wanted, files()) }

func strangersOf(wanted int, files uint64) int {
	if files == 0 {
		return wanted
	}
	return int(max(1, min(uint64(wanted), files/8)))
}
