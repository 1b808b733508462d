package plot

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

const textHeight = 16 // lines within the axes

// Text draws the plot for a terminal of so many columns, at least 60.
func (p *Plot) Text(width int) string {
	symbols, draw := []rune("ox+*#@ABCDEFGHIJKLMNPQRS"), p.textPoints // one for each of maxSeries
	if p.Y == "" {
		copy(symbols, []rune("█░▓▒"))
		draw = p.textBars
	}
	lines := append([]string{p.Title()}, draw(width, symbols)...)
	if p.By != "" {
		legend := clip(p.By, maxLabel) + ":"
		for i, s := range p.series {
			legend += fmt.Sprintf("   %c %s", symbols[i], clip(s.name, maxLabel))
		}
		lines = append(lines, legend)
	}
	for i := range lines {
		lines[i] = strings.TrimRight(lines[i], " ")
	}
	return strings.Join(append(lines, p.Caption()), "\n")
}

// nearest is the one of n cells that has a place.
func nearest(place float64, n int) int { return int(math.Round(place * float64(n-1))) }

func (p *Plot) textBars(width int, symbols []rune) (lines []string) {
	tops, longest := p.series[len(p.series)-1].bars, 0
	for _, b := range tops {
		longest = max(longest, int(length(clip(b.label, 40))))
	}
	for k, top := range tops {
		var drawn []rune
		for i, s := range p.series {
			for b := s.bars[k]; len(drawn) < nearest(p.y.place(float64(b.base+b.count)), width-longest-10); {
				drawn = append(drawn, symbols[i])
			}
		}
		lines = append(lines, fmt.Sprintf("%*s │%s %d", longest, clip(top.label, 40), string(drawn), top.base+top.count))
	}
	return lines
}

func (p *Plot) textPoints(width int, symbols []rune) (lines []string) {
	ticks, longest := labelled(p.y.ticks(5))
	indent := int(longest)
	width -= indent + 3
	grid := make([][]rune, max(textHeight, 2*len(p.y.categories)))
	for i := range grid {
		grid[i] = slices.Repeat([]rune{' '}, width)
	}
	set := func(x, y float64, r rune) { grid[nearest(p.y.place(y), len(grid))][nearest(p.x.place(x), width)] = r }
	for i, s := range p.series {
		symbol := symbols[i]
		if p.repeated {
			symbol = '·'
		}
		for _, pt := range s.points {
			set(pt.x, pt.y, symbol)
		}
	}
	for i := 0; p.repeated && i < len(p.series); i++ {
		for _, g := range p.series[i].groups {
			set(g.x, g.mean, symbols[i])
		}
	}
	for i, row := range slices.Backward(grid) {
		label, edge := "", '│'
		if k := slices.IndexFunc(ticks, func(t tick) bool { return nearest(t.place, len(grid)) == i }); k >= 0 {
			label, edge = ticks[k].label, '┤'
		}
		lines = append(lines, fmt.Sprintf("%*s %c%s", indent, label, edge, string(row)))
	}
	return append(lines, p.textAxis(indent+2, width)...)
}

// textAxis leaves out labels that would touch the one before them.
func (p *Plot) textAxis(indent, width int) []string {
	rule, labels := slices.Repeat([]rune{'─'}, width), ""
	ticks, _ := labelled(p.x.ticks(width / 12))
	for _, t := range ticks {
		at := nearest(t.place, width)
		if gap := max(1, indent+at-int(length(t.label))/2) - int(length(labels)); gap > 0 {
			rule[at], labels = '┬', labels+strings.Repeat(" ", gap)+t.label
		}
	}
	return []string{fmt.Sprintf("%*s%s", indent, "└", string(rule)), labels}
}
