package task

import (
	"fmt"
	"slices"
	"strings"
)

// The meter of a program says how its work is counted, and with that what kind of program it is. The numbers below are
// those of native programs: executables or container images for one system and processor, whose work is the processor
// time that they took, in nanoseconds. All smaller numbers are versions of the meter that package wasm writes into
// WebAssembly modules.
const (
	MeterLinuxAMD64 uint16 = 0x101
	MeterLinuxARM64 uint16 = 0x102
	MeterImageAMD64 uint16 = 0x103
	MeterImageARM64 uint16 = 0x104

	// Images of version 2, which only clients with ImageSupport run.
	MeterImage2AMD64 uint16 = 0x105
	MeterImage2ARM64 uint16 = 0x106

	// MeterPinnedAMD64 is for images of version 2 whose libraries are pinned to the code for x86-64 level 3. They run on
	// machines of that level or higher, which check each other byte for byte, whoever made their processors.
	MeterPinnedAMD64 uint16 = 0x107
)

// Platform is the system and processor of a native program, in Go's words. WebAssembly has neither.
type Platform struct{ OS, Arch string }

// PlatformOf is what a program with a meter runs on.
func PlatformOf(meter uint16) Platform {
	switch meter {
	case MeterLinuxAMD64, MeterImageAMD64, MeterImage2AMD64, MeterPinnedAMD64:
		return Platform{"linux", "amd64"}
	case MeterLinuxARM64, MeterImageARM64, MeterImage2ARM64:
		return Platform{"linux", "arm64"}
	}
	return Platform{}
}

// String is "linux/amd64", for instance, and empty for WebAssembly.
func (p Platform) String() string {
	if !p.Native() {
		return ""
	}
	return p.OS + "/" + p.Arch
}

// Native reports whether p names a system, so that programs for it are executables.
func (p Platform) Native() bool { return p != Platform{} }

// Class is which machines should leave the same bytes with one build of a native program.
type Class struct {
	Platform
	CPU string // as the machine tells it
}

// CanRun reports whether machines of the class have the system and the instructions that a program with a meter needs.
func (c Class) CanRun(meter uint16) bool {
	if meter == MeterPinnedAMD64 && !strings.HasPrefix(c.CPU, "amd64-v3") && !strings.HasPrefix(c.CPU, "amd64-v4") {
		return false
	}
	platform := PlatformOf(meter)
	return !platform.Native() || platform == c.Platform
}

// vendors are the makers for whose processors libraries choose code of their own: others make no class.
var vendors = map[string][]string{
	"amd64": {"GenuineIntel", "AuthenticAMD", "HygonGenuine"},
	"arm64": {"Arm Limited", "Ampere Computing", "NVIDIA Corporation"},
}

// ProcessorClass names a class such as "amd64-v3 GenuineIntel", by architecture, level (1 to 4, of amd64 alone) and
// maker. Makers that do not matter are left out: a virtual machine may say anything.
func ProcessorClass(arch string, level int, vendor string) string {
	class := arch
	if arch == "amd64" && level >= 1 {
		class += "-v" + string(rune('0'+min(level, 4)))
	}
	if slices.Contains(vendors[arch], vendor) {
		class += " " + vendor
	}
	return class
}

// CPUInfo returns the /proc/cpuinfo of a task with some cores. It lists the features that all CPUs of an architecture
// and an x86-64 level have, or none if arch is empty.
func CPUInfo(cores int, arch string, level int) string {
	levels := []string{
		"fpu cx8 cmov mmx fxsr sse sse2 syscall lm",
		"pni ssse3 cx16 sse4_1 sse4_2 popcnt lahf_lm",
		"fma movbe xsave avx f16c abm bmi1 avx2 bmi2",
		"avx512f avx512dq avx512cd avx512bw avx512vl",
	}
	features := map[string]string{
		"amd64": "flags\t\t: " + strings.Join(levels[:min(max(level, 1), len(levels))], " ") + "\n",
		"arm64": "Features\t: fp asimd\n",
	}
	var text strings.Builder
	for n := range cores {
		fmt.Fprintf(&text, "processor\t: %d\nphysical id\t: 0\nsiblings\t: %d\ncore id\t\t: %[1]d\ncpu cores\t: %[2]d\napicid\t\t: %[1]d\n%[3]s\n", n, cores, features[arch])
	}
	return text.String()
}

// IsProcessorClass reports whether ProcessorClass can have made a name for a machine of an architecture.
func IsProcessorClass(arch, class string) bool {
	rest, ok := strings.CutPrefix(class, arch)
	if level, leveled := strings.CutPrefix(rest, "-v"); ok && leveled && arch == "amd64" {
		ok = level != "" && level[0] >= '1' && level[0] <= '4'
		rest = level[min(1, len(level)):]
	}
	vendor, named := strings.CutPrefix(rest, " ")
	return ok && (rest == "" || named && slices.Contains(vendors[arch], vendor))
}

// Region is where a machine is, as coarsely as its owner declares it: a country such as DE, or a part of one such as
// DE-BY or US-CAL-CISO. Nothing else tells it, least of all an address. "" is nowhere in particular.
type Region string

// countries are the codes of ISO 3166-1. Kosovo has none there; XK is the one in use.
const countries = " AD AE AF AG AI AL AM AO AQ AR AS AT AU AW AX AZ BA BB BD BE BF BG BH BI BJ BL BM BN BO BQ BR BS BT BV BW BY BZ" +
	" CA CC CD CF CG CH CI CK CL CM CN CO CR CU CV CW CX CY CZ DE DJ DK DM DO DZ EC EE EG EH ER ES ET FI FJ FK FM FO FR" +
	" GA GB GD GE GF GG GH GI GL GM GN GP GQ GR GS GT GU GW GY HK HM HN HR HT HU ID IE IL IM IN IO IQ IR IS IT JE JM JO JP" +
	" KE KG KH KI KM KN KP KR KW KY KZ LA LB LC LI LK LR LS LT LU LV LY MA MC MD ME MF MG MH MK ML MM MN MO MP MQ MR MS MT MU MV MW MX MY MZ" +
	" NA NC NE NF NG NI NL NO NP NR NU NZ OM PA PE PF PG PH PK PL PM PN PR PS PT PW PY QA RE RO RS RU RW" +
	" SA SB SC SD SE SG SH SI SJ SK SL SM SN SO SR SS ST SV SX SY SZ TC TD TF TG TH TJ TK TL TM TN TO TR TT TV TW TZ" +
	" UA UG UM US UY UZ VA VC VE VG VI VN VU WF WS XK YE YT ZA ZM ZW "

// MaxRegion is the longest region, in bytes.
const MaxRegion = 16

// Check refuses what names no country, and what is finer than a part of a part of one.
func (r Region) Check() error {
	if r == "" {
		return nil
	}
	parts := strings.Split(string(r), "-")
	ok := len(r) <= MaxRegion && len(parts) <= 3
	for _, p := range parts {
		ok = ok && p != "" && strings.Trim(p, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789") == ""
	}
	if !ok || len(parts[0]) != 2 || !strings.Contains(countries, " "+parts[0]+" ") {
		return fmt.Errorf("%.40q is not a region; expected a two-letter country code such as DE, or a subdivision such as DE-BY or US-CAL-CISO", string(r))
	}
	return nil
}

// Country is the country that a region is, or is in.
func (r Region) Country() Region { return r[:min(len(r), 2)] }

// In reports whether a region is another one, or a part of it: DE-BY is in DE. "" is in none.
func (r Region) In(whole Region) bool {
	rest, ok := strings.CutPrefix(string(r), string(whole))
	return ok && whole != "" && (rest == "" || rest[0] == '-')
}

// Wider is the region that a region is a part of; of a country it is "".
func (r Region) Wider() Region { return r[:max(strings.LastIndexByte(string(r), '-'), 0)] }

// MaxRegions is how many regions a job may require, and how many it may prefer.
const MaxRegions = 32

// Regions say where the tasks of a job may run, and where they had better. Nil: anywhere.
type Regions struct {
	Require []Region `msgpack:"r,omitempty" json:"require,omitempty"` // only there; none: everywhere
	Prefer  []Region `msgpack:"p,omitempty" json:"prefer,omitempty"`  // there first, while machines are free
}

// Admit reports whether tasks may run in a region.
func (s *Regions) Admit(r Region) bool { return s == nil || len(s.Require) == 0 || r.inAny(s.Require) }

// Prefers reports whether tasks had better run in a region than in others.
func (s *Regions) Prefers(r Region) bool { return s != nil && r.inAny(s.Prefer) }

func (r Region) inAny(of []Region) bool {
	return slices.ContainsFunc(of, r.In)
}

func (s *Regions) validate() error {
	if s == nil {
		return nil
	}
	if len(s.Require)+len(s.Prefer) == 0 {
		return refuse("regions: no region is specified")
	}
	for i, list := range [][]Region{s.Require, s.Prefer} {
		field := [...]string{"regions.require", "regions.prefer"}[i]
		if len(list) > MaxRegions {
			return refuse("%s: got %d regions, but the limit is %d", field, len(list), MaxRegions)
		}
		for k, r := range list {
			if r == "" {
				return refuse("%s: a region is empty", field)
			}
			if err := r.Check(); err != nil {
				return refuse("%s: %v", field, err)
			}
			if slices.Contains(list[:k], r) {
				return refuse("%s: %s is named twice", field, r)
			}
		}
	}
	for _, r := range s.Prefer {
		if !s.Admit(r) && !slices.ContainsFunc(s.Require, func(part Region) bool { return part.In(r) }) {
			return refuse("regions.prefer: %s is not one of the required regions", r)
		}
	}
	return nil
}
