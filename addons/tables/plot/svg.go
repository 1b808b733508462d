package plot

import (
	"fmt"
	"html"
	"math"
	"strings"
	"unicode/utf8"
)

// Measures in pixels.
const (
	letter     = 7.6 // about the width of one
	lineHeight = 20.0
	margin     = 14.0
)

const maxLabel = 22 // characters

// canvas is an SVG that is being written, and the frame of its axes.
type canvas struct {
	strings.Builder
	*Plot
	left, right, top, bottom float64
}

// SVG draws the plot so many pixels wide, at least 300. A page's style sheet can give it other colours: text and axes
// have the element's color, and the background has the class "ground".
func (p *Plot) SVG(width int) string {
	c := &canvas{Plot: p, right: float64(width) - margin - 10, top: margin}
	c.paragraph(&c.top, p.Title(), 1.25*letter, `font-size="16" font-weight="600"`)
	c.legend()
	c.top += margin
	c.bottom = c.top + max(240, 0.44*float64(width), 16*float64(len(p.y.categories)))
	c.yAxis()
	height := c.xAxis()
	for i := range p.series {
		c.bars(i)
		c.dots(i)
	}
	for i := range p.series {
		c.means(i)
	}
	c.paragraph(&height, p.Caption(), 0.88*letter, `font-size="12" opacity=".75"`)
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%.0f" viewBox="0 0 %[1]d %.0[2]f" role="img" color="#1d2320" fill="currentColor" font-family="system-ui, sans-serif" font-size="13">
<title>%s</title>
<rect class="ground" width="100%%" height="100%%" fill="#fff"/>
%s</svg>
`, width, height+margin, html.EscapeString(p.Title()+". "+p.Caption()), c.String())
}

func (c *canvas) element(format string, args ...any) { fmt.Fprintf(c, format+"\n", args...) }

func (c *canvas) text(x, y float64, s, attributes string) {
	c.element(`<text x="%.1f" y="%.1f" %s>%s</text>`, x, y, attributes, html.EscapeString(s))
}

func (c *canvas) rule(x1, y1, x2, y2, opacity float64) {
	c.element(`<path d="M%.1f %.1fL%.1f %.1f" stroke="currentColor" opacity="%g"/>`, x1, y1, x2, y2, opacity)
}

func length(s string) float64 { return float64(utf8.RuneCountInString(s)) }

// paragraph writes lines below y, and moves it.
func (c *canvas) paragraph(y *float64, s string, letter float64, attributes string) {
	for words := strings.Fields(s); len(words) > 0; {
		n := 1
		for n < len(words) && margin+length(strings.Join(words[:n+1], " "))*letter < c.right {
			n++
		}
		*y += lineHeight
		c.text(margin, *y-4, strings.Join(words[:n], " "), attributes)
		words = words[n:]
	}
}

func (c *canvas) legend() {
	if c.By == "" {
		return
	}
	c.top += lineHeight + 4
	by := clip(c.By, maxLabel)
	c.text(margin, c.top, by, `opacity=".75"`)
	x := margin + length(by)*letter + 24
	for i, s := range c.series {
		name := clip(s.name, maxLabel)
		if x+length(name)*letter+14 > c.right {
			x, c.top = margin, c.top+lineHeight
		}
		c.element(`<path d="%s" fill="%s"/>`, c.mark(i, x+5, c.top-4.5), c.colour(i))
		c.text(x+14, c.top, name, "")
		x += length(name)*letter + 30
	}
}

// labelled shortens the labels of ticks, and says how many characters the longest has.
func labelled(ticks []tick) (_ []tick, longest float64) {
	for i := range ticks {
		ticks[i].label = clip(ticks[i].label, maxLabel)
		longest = max(longest, length(ticks[i].label))
	}
	return ticks, longest
}

func (a *axis) title() string {
	if a.log {
		return clip(a.name, 30) + " (log)"
	}
	return clip(a.name, 36)
}

func (c *canvas) yAxis() {
	ticks, longest := labelled(c.y.ticks(6))
	c.left = margin + lineHeight + longest*letter + 12
	for _, t := range ticks {
		y := c.bottom - t.place*(c.bottom-c.top)
		c.rule(c.left, y, c.right, y, 0.12)
		c.text(c.left-8, y+4.5, t.label, `text-anchor="end"`)
	}
	c.text(-(c.top+c.bottom)/2, margin+10, c.y.title(), `transform="rotate(-90)" text-anchor="middle" font-weight="600"`)
}

// xAxis turns labels that have no room side by side, and returns where it ends.
func (c *canvas) xAxis() (end float64) {
	ticks, longest := labelled(c.x.ticks(max(3, int(c.right-c.left)/90)))
	turned := len(ticks) > 1 && (longest+1)*letter > (ticks[1].place-ticks[0].place)*(c.right-c.left)
	c.rule(c.left, c.bottom, c.right, c.bottom, 0.6)
	end = c.bottom + lineHeight
	for _, t := range ticks {
		x := c.left + t.place*(c.right-c.left)
		c.rule(x, c.bottom, x, c.bottom+5, 0.6)
		if turned {
			c.text(-c.bottom-9, x+4, t.label, `transform="rotate(-90)" text-anchor="end"`)
			end = c.bottom + 9 + longest*letter
		} else {
			c.text(x, end, t.label, `text-anchor="middle"`)
		}
	}
	c.text((c.left+c.right)/2, end+lineHeight, c.x.title(), `text-anchor="middle" font-weight="600"`)
	return end + lineHeight + 8
}

// at is where a point of series i stands. Within a category the series stand side by side.
func (c *canvas) at(i int, x, y float64) (float64, float64) {
	if n := float64(len(c.series)); c.x.categories != nil && c.Y != "" {
		x += 0.6 * ((float64(i)+0.5)/n - 0.5)
	}
	return c.left + c.x.place(x)*(c.right-c.left), c.bottom - c.y.place(y)*(c.bottom-c.top)
}

func (c *canvas) bars(i int) {
	for _, b := range c.series[i].bars {
		left, top := c.at(i, b.from, float64(b.base+b.count))
		right, bottom := c.at(i, b.to, float64(b.base))
		if gap := (right - left) / 30; b.count > 0 {
			c.element(`<rect x="%.1f" y="%.1f" width="%.1f" height="%.1f" fill="%s"><title>%s: %d</title></rect>`,
				left+gap, top, right-left-2*gap, max(1, bottom-top), c.colour(i), html.EscapeString(clip(b.label, 60)), b.count)
		}
	}
}

// marked reports whether the groups of a series get marks, which would run together where there are many.
func (c *canvas) marked(i int) bool {
	s := c.series[i]
	return c.repeated || len(s.groups) == len(s.points) && len(s.groups) <= maxJoined/2
}

// dots draws one for each pixel that has a point, so that a million rows make a file of a fair size.
func (c *canvas) dots(i int) {
	if c.Y == "" || c.marked(i) && !c.repeated {
		return
	}
	var path strings.Builder
	seen := map[point]bool{}
	for _, pt := range c.series[i].points {
		x, y := c.at(i, pt.x, pt.y)
		if pixel := (point{math.Round(x), math.Round(y)}); !seen[pixel] {
			seen[pixel] = true
			fmt.Fprintf(&path, "M%.0f %.0fh.1", x, y)
		}
	}
	opacity := 0.8
	if c.repeated {
		opacity = 0.4
	}
	c.element(`<path d="%s" stroke="%s" stroke-width="4.5" stroke-linecap="round" opacity="%g"/>`, &path, c.colour(i), opacity)
}

func (c *canvas) means(i int) {
	var line, marks strings.Builder
	for _, g := range c.series[i].groups {
		x, y := c.at(i, g.x, g.mean)
		if c.joined {
			fmt.Fprintf(&line, "%.1f,%.1f ", x, y)
		}
		if c.marked(i) {
			marks.WriteString(c.mark(i, x, y))
		}
	}
	if line.Len() > 0 {
		c.element(`<polyline points="%s" fill="none" stroke="%s" stroke-width="2" stroke-linejoin="round"/>`, &line, c.colour(i))
	}
	if marks.Len() > 0 {
		c.element(`<path d="%s" fill="%s"/>`, &marks, c.colour(i))
	}
}

// mark is the outline of a circle, square, triangle or diamond: series differ without their colours, too.
func (c *canvas) mark(i int, x, y float64) string {
	shapes := [...]string{"m-4.5 0a4.5 4.5 0 1 0 9 0a4.5 4.5 0 1 0-9 0", "m-4-4h8v8h-8", "m0-6l5.5 9.5h-11", "m0-5.5l5.5 5.5l-5.5 5.5l-5.5-5.5", "m0 6l5.5-9.5h-11"}
	if c.Y == "" {
		i = 1
	}
	return fmt.Sprintf("M%.1f %.1f%sz", x, y, shapes[i%len(shapes)])
}

// colour is one of those that most people can tell apart (Okabe and Ito). More series go from purple to yellow.
func (c *canvas) colour(i int) string {
	few := [...]string{"#0072b2", "#e69f00", "#009e73", "#cc79a7", "#d55e00", "#56b4e9", "#888888"}
	if len(c.series) <= len(few) {
		return few[i]
	}
	stops := [...][3]float64{{130, 60, 170}, {0, 114, 178}, {0, 168, 115}, {230, 180, 0}}
	at := float64(i*(len(stops)-1)) / float64(len(c.series)-1)
	k := min(int(at), len(stops)-2)
	mix := func(part int) int { return int(stops[k][part] + (at-float64(k))*(stops[k+1][part]-stops[k][part])) }
	return fmt.Sprintf("#%02x%02x%02x", mix(0), mix(1), mix(2))
}
