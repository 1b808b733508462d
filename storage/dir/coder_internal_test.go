package dir

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

func TestWhatCompressesDoesNotLookRandom(t *testing.T) {
	const seed = 42
	t.Logf("seed %d", seed)
	source := rand.NewChaCha8([32]byte{seed})
	random := func(n int) []byte {
		b := make([]byte, n)
		source.Read(b)
		return b
	}
	counter := make([]byte, probe)
	for i := range counter {
		counter[i] = byte(i)
	}
	for name, sample := range map[string][]byte{
		"zeros":              make([]byte, probe),
		"a counter":          counter,
		"text":               bytes.Repeat([]byte("3.14159,2.71828\n"), probe/16),
		"random bytes twice": bytes.Repeat(random(probe/2), 2),
		"half zeros":         append(random(probe/2), make([]byte, probe/2)...),
	} {
		if looksRandom(sample) {
			t.Errorf("%s: looks random", name)
		}
	}
	missed := 0
	for range 1000 {
		if !looksRandom(random(probe)) {
			missed++
		}
	}
	if missed > 10 {
		t.Errorf("%d of 1000 random samples do not look random", missed)
	}
}
