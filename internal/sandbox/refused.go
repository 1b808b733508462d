package sandbox

import (
	"slices"
	"sync"
)

// refusedProtections is the set of all sentences from child.Started.Missing. There are only a few, all constant.
var refusedProtections sync.Map

// RefusedProtections returns a sentence for each optional protection that any child of this process has run without.
// The system decides anew for each child, so one test cannot speak for them all.
func RefusedProtections() (sentences []string) {
	for sentence := range refusedProtections.Range {
		sentences = append(sentences, sentence.(string))
	}
	slices.Sort(sentences)
	return sentences
}
