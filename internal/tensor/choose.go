package tensor

import (
	"math"
	"slices"
)

// A row of Choose's output starts with the token. If it is wider, these columns follow, and then the likeliest tokens in
// order, each with its gap. A gap is a logit minus the largest, and a token's log-probability is its gap minus log(total).
const (
	gapColumn   = 1
	totalColumn = 2
	rankColumn  = 3
)

// fullWeight is the weight of the likeliest token.
const fullWeight = 1 << 30

func (d *CPU) choose(op *Op, rules []Rule) {
	for r, rule := range rules {
		out, logits := d.tensors[op.Out].row(r), d.tensors[op.A].row(r)
		padded := sized(&d.other, wholeParts(len(logits)))
		hide(padded[copy(padded, logits):])
		top := d.highest(padded)
		sharpness := Limit(rule.Sharpness)
		token := int(rule.Token)
		switch {
		case token < len(logits):
		case sharpness > 0:
			token = d.draw(d.shares(padded, top, sharpness), rule)
		default:
			token = slices.Index(logits, top)
		}
		out[0] = float32(token)
		if len(out) > 1 {
			out[gapColumn] = Limit(logits[token] - top)
			out[totalColumn] = mul(toFloat(d.total(d.shares(padded, top, math.Log2E), fullWeight)), 1.0/fullWeight)
			rank(out[rankColumn:], logits, top)
		}
	}
}

// shares returns each token's probability relative to the likeliest.
func (d *CPU) shares(logits []float32, top, sharpness float32) []float32 {
	x := sized(&d.row, len(logits))
	d.powers(x, logits, top, sharpness)
	return x
}

func weightOf(share float32) uint32 { return uint32(int32(mul(share, fullWeight))) }

// fraction returns part/Whole of a mass, rounded down.
func fraction(mass uint64, part uint32) uint64 {
	return mass/Whole*uint64(part) + mass%Whole*uint64(part)/Whole
}

// draw picks among the tokens that a rule allows, in proportion to their weights.
func (d *CPU) draw(shares []float32, rule Rule) int {
	least := max(min(rule.MinP, Whole)*(fullWeight/Whole), d.cutoff(shares, rule))
	mass := uint64(0)
	for i, share := range shares {
		if weightOf(share) < least {
			shares[i] = 0
		}
		mass += uint64(weightOf(shares[i]))
	}
	left := fraction(mass, rule.Random%Whole)
	token := 0
	for ; left >= uint64(weightOf(shares[token])); token++ {
		left -= uint64(weightOf(shares[token]))
	}
	return token
}

// cutoff returns the least weight that TopK and then TopP allow. Tokens of equal weight stay or go together.
func (d *CPU) cutoff(shares []float32, rule Rule) uint32 {
	if rule.TopK == 0 && rule.TopP >= Whole {
		return 0
	}
	weights := d.ranked[:0]
	for _, share := range shares {
		if weightOf(share) > 0 {
			weights = append(weights, weightOf(share))
		}
	}
	d.ranked = weights
	slices.Sort(weights)
	if rule.TopK > 0 && int(rule.TopK) < len(weights) {
		first, _ := slices.BinarySearch(weights, weights[len(weights)-int(rule.TopK)])
		weights = weights[first:]
	}
	mass := uint64(0)
	for _, weight := range weights {
		mass += uint64(weight)
	}
	wanted := fraction(mass, min(rule.TopP, Whole))
	last := len(weights) - 1
	for ; wanted > uint64(weights[last]); last-- {
		wanted -= uint64(weights[last])
	}
	return weights[last]
}

// rank fills pairs with the likeliest tokens and their gaps. Of equal tokens, the first comes first.
func rank(pairs, logits []float32, top float32) {
	n := len(pairs) / 2
	if n == 0 {
		return
	}
	best := make([]int, 0, MaxRanks+1)
	for token, logit := range logits {
		place := len(best)
		for place > 0 && logit > logits[best[place-1]] {
			place--
		}
		if place < n {
			best = slices.Insert(best, place, token)
			best = best[:min(len(best), n)]
		}
	}
	for i, token := range best {
		pairs[2*i] = float32(token)
		pairs[2*i+1] = Limit(logits[token] - top)
	}
}
