package machine

import (
	"io/fs"
	"strconv"
	"strings"
	"sync/atomic"
)

// cardChips are the drivers of hwmon that feel graphics cards.
var cardChips = []string{"amdgpu", "radeon", "nouveau", "i915", "xe"}

// cardHeat is that of the hottest graphics card. Graphics without a sensor are part of the processor, and as hot.
func (l *linux) cardHeat() (degrees int, known bool) {
	for _, dir := range monitors(l.sys, cardChips) {
		// The first sensor is the chip's. Those of its hottest spot and its memory read higher by design.
		if inputs := glob(l.sys, dir+"/temp[12]_input"); len(inputs) > 0 {
			thousandths, _ := strconv.Atoi(text(l.sys, inputs[0])) // a card that sleeps does not tell
			degrees = max(degrees, (thousandths+500)/1000)
		}
	}
	if _, err := fs.Stat(l.sys, "proc/driver/nvidia"); err == nil {
		nvidia := l.nvidia.heat()
		return max(degrees, nvidia), nvidia > 0
	}
	if degrees > 0 {
		return degrees, true
	}
	return hottest(l.sys)
}

// nvidia asks the program that comes with NVIDIA's driver, which has no sensor in /sys.
type nvidia struct {
	ask     func() string // the temperature of each card, one on a line
	asking  atomic.Bool
	degrees atomic.Int64
}

// heat is the last answer; 0: there is none. It asks again without waiting, since an answer may take seconds.
func (n *nvidia) heat() int {
	if !n.asking.Swap(true) {
		go func() {
			defer n.asking.Store(false)
			hottest := 0
			for word := range strings.FieldsSeq(n.ask()) {
				degrees, _ := strconv.Atoi(word) // some say [N/A]
				hottest = max(hottest, degrees)
			}
			n.degrees.Store(int64(hottest))
		}()
	}
	return int(n.degrees.Load())
}
