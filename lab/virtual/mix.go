package virtual

// Mix is the output function of splitmix64: it makes a random number of each number.
func Mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// Unit makes a random number one from 0 up to but not including 1.
func Unit(x uint64) float64 { return float64(x>>11) / (1 << 53) }
