//go:build !race

package child

// DetectorMemory is the address space that the race detector reserves.
const DetectorMemory = 0
