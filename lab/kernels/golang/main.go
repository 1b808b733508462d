// Command golang is the kernel that is written in Go. It does what Go programs
// do all day: it makes texts, counts them in a map, sorts them, and leaves
// garbage. Like the others it computes for as many rounds as its argument says
// and prints a digest.
package main

import (
	"fmt"
	"hash/fnv"
	"os"
	"sort"
	"strconv"
	"strings"
)

// words are those of one round.
const words = 2_000

type counted struct {
	word  string
	times int
}

func main() {
	rounds := 0
	if len(os.Args) == 2 {
		n, err := strconv.Atoi(os.Args[1])
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		rounds = n
	}
	digest, state := fnv.New64a(), uint64(1)
	for range rounds {
		for _, c := range count(&state) {
			fmt.Fprintf(digest, "%s %d\n", c.word, c.times)
		}
	}
	fmt.Printf("%016x\n", digest.Sum64())
}

// count makes words, and lists those that came more than once, the most
// frequent first.
func count(state *uint64) []counted {
	times := map[string]int{}
	for range words {
		var word strings.Builder
		for range 2 {
			*state ^= *state << 13
			*state ^= *state >> 7
			*state ^= *state << 17
			word.WriteString(strconv.Itoa(int(*state % 40)))
		}
		times[word.String()]++
	}
	var list []counted
	for word, n := range times {
		if n > 1 {
			list = append(list, counted{word, n})
		}
	}
	sort.Slice(list, func(i, k int) bool {
		if list[i].times != list[k].times {
			return list[i].times > list[k].times
		}
		return list[i].word < list[k].word
	})
	return list
}
