package examples_test

import (
	"math/big"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/tetratelabs/wazero"

	"github.com/sheafgrid/sheaf/lab/slow"
)

// What factor prints are the numbers' prime factors, and verify accepts it, and nothing else.
func TestFactors(t *testing.T) {
	slow.Test(t)
	e := newEngine(t, wazero.NewRuntimeConfig())
	for _, c := range [][2]string{{"2", "2000"}, {"1000000000000", "1000000000020"}, {"999999999999999989", "999999999999999990"}} {
		if c[0] == "999999999999999989" && testing.Short() {
			continue // the largest prime below 10^18: half a billion divisions
		}
		right := e.mustRun(t, "factors/factor.wasm", fstest.MapFS{}, c[0], c[1]).stdout
		for line := range strings.Lines(right) {
			numbers := strings.Split(strings.TrimSpace(line), ",")
			product := big.NewInt(1)
			for _, text := range numbers[1:] {
				factor, ok := new(big.Int).SetString(text, 10)
				if !ok || !factor.ProbablyPrime(0) { // which is exact for 64 bits
					t.Errorf("%q: %s is no prime", line, text)
				}
				product.Mul(product, factor)
			}
			if product.String() != numbers[0] {
				t.Errorf("%q: the factors multiply to %s", line, product)
			}
		}
		for name, x := range map[string]struct {
			result string
			exit   uint32
		}{
			"right":            {right, 0},
			"cut short":        {right[:len(right)-2], 1},
			"a line too many":  {right + "7,7\n", 1},
			"another number":   {"7,7\n" + right, 1},
			"empty":            {"", 1},
			"no prime factors": {strings.ReplaceAll(right, ",", ",1,"), 1},
		} {
			if got := e.run(t, "factors/verify.wasm", fstest.MapFS{"result/stdout": {Data: []byte(x.result)}}, c[0], c[1]); got.exit != x.exit {
				t.Errorf("%s to %s, %s: verify ends with %d (%s), want %d", c[0], c[1], name, got.exit, got.stderr, x.exit)
			}
		}
	}
}
