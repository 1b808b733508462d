package validation

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"math/bits"

	"github.com/sheafgrid/sheaf/task"
)

// These are the rules of jobs with a bound that were submitted before cluster version 4. They assume honest checkers.

// Strata is how many strata of hosts there are.
const Strata = 5

// strataFrom is the tenure from which on a host belongs to the next stratum.
var strataFrom = [Strata - 1]uint32{8, 32, 128, 512}

// StratumOf is the stratum of a host that has returned so many results to an app version since its present life began.
// New hosts are checked most, so that who comes back under new names pays for that, and not those who stay (Friedman
// and Resnick, "The social cost of cheap pseudonyms", 2001).
func StratumOf(tenure uint32) uint8 {
	for s, from := range strataFrom {
		if tenure < from {
			return uint8(s)
		}
	}
	return Strata - 1
}

// A host may check the results of others once it has shown that it computes: so many results returned, so many of them
// confirmed by others, and of its last 64 attempts no more than so many given up. Who takes tasks and drops them until
// one of a friend's comes by checks nobody.
const (
	checkerTenure  = 16
	checkerClean   = 2
	checkerGivesUp = 6
)

// MayCheck reports whether a host may check others' results, by its record.
func MayCheck(tenure, clean uint32, givenUp int) bool {
	return tenure >= checkerTenure && clean >= checkerClean && givenUp <= checkerGivesUp
}

// Somebody has to begin: while fewer than one of bootstrapShare hosts may check others, all may that have returned
// beginnerTenure results. Who comes back under a new name after each result is no witness even then.
const (
	bootstrapShare = 20
	beginnerTenure = 2
)

// FewCheckers are too few to check everything that a job's end may take.
const FewCheckers = 20

// Bootstrapping reports whether too few of the hosts may check others.
func Bootstrapping(checkers, hosts uint64) bool { return checkers*bootstrapShare < hosts }

// MayBegin reports whether a host may check others' results while too few may by their records.
func MayBegin(tenure uint32) bool { return tenure >= beginnerTenure }

// times is the chance that both of two things happen that do not depend on each other.
func (r Rate) times(s Rate) Rate { return Rate(uint64(r) * uint64(s) >> 30) }

// Lots draws whether results are checked (T4). The key is known to the cluster's coordinators alone until every result
// that was drawn with it is sealed; then it is published, and everybody can draw again.
type Lots struct {
	mac  hash.Hash
	room [sha256.Size]byte
}

// NewLots draws with the key of an epoch.
func NewLots(key []byte) *Lots { return &Lots{mac: hmac.New(sha256.New, key)} }

// Entry is a result as it takes part in the draw. Its host decided on all of it before it could know the key.
type Entry struct {
	Job     task.JobID
	Level   uint8
	Index   uint64
	Attempt task.AttemptID
	Host    task.Key
	Exit    task.Exit
	Output  task.Digest
	Nonce   uint64 // drawn by the host
}

// Lot is what was drawn for a result.
type Lot struct {
	Check  Rate // it is checked by another host if this is below the rate of its stratum
	Sample Rate // once others have confirmed it, the referee looks at it if this is below SampleRate
}

// SampleRate is how often a referee looks at results on which hosts agree: that tells how often they agree on wrong
// ones.
const SampleRate = Always / 500

// Draw draws the lot of a result: HMAC-SHA-256 under the epoch's key of the text "sheaf lot 1" and the entry's fields,
// numbers as 8 bytes, big-endian. The first 4 bytes of that, without their two lowest bits, are Check, the next 4
// Sample.
func (l *Lots) Draw(e *Entry) Lot {
	l.mac.Reset()
	b := append(make([]byte, 0, 192), "sheaf lot 1"...)
	b = append(append(b, e.Job[:]...), e.Level)
	b = binary.BigEndian.AppendUint64(b, e.Index)
	b = binary.BigEndian.AppendUint64(b, uint64(e.Attempt))
	b = append(b, e.Host[:]...)
	b = binary.BigEndian.AppendUint64(b, uint64(e.Exit))
	b = append(b, e.Output[:]...)
	l.mac.Write(binary.BigEndian.AppendUint64(b, e.Nonce))
	sum := l.mac.Sum(l.room[:0])
	return Lot{Check: Rate(binary.BigEndian.Uint32(sum) >> 2), Sample: Rate(binary.BigEndian.Uint32(sum[4:]) >> 2)}
}

// Results is a number of results, in parts of 2¹⁶: estimates are not whole.
type Results int64

// One is one result.
const One Results = 1 << 16

// Wrong is a result that turned out to be wrong, as it stood before anybody knew: it was the first at its task, and in
// force.
type Wrong struct {
	Place     uint32 `msgpack:"p"` // among the results of its host's life
	Lot       Rate   `msgpack:"l"`
	Rate      Rate   `msgpack:"r"` // it was drawn for a check if Lot is below
	Stratum   uint8  `msgpack:"s"`
	Checked   bool   `msgpack:"c,omitempty"` // somebody else had computed the task, too, before the host's life ended
	Confirmed bool   `msgpack:"a,omitempty"` // and agreed with it
	Final     bool   `msgpack:"f,omitempty"` // its chunk was released: its rate rises no more
	Chunk     uint32 `msgpack:"k"`           // of its stage
}

// Rates are those at which results are drawn, by stratum.
type Rates [Strata]Rate

// rate is that of the result, if results that are not released have at least some.
func (w *Wrong) rate(least *Rates) Rate {
	if w.Final {
		return w.Rate
	}
	return max(w.Rate, least[w.Stratum])
}

// Detection is how likely a wrong result is found that is drawn for a check.
type Detection struct {
	Agrees Rate          // the chance that a checker confirms a wrong result
	Depth  [Strata]uint8 // how many check one result
}

// Of is the chance that a wrong result of a stratum is found at once, where results are drawn at a rate.
func (d *Detection) Of(rate Rate, stratum uint8) Rate {
	return max(1, rate.times(d.one(max(1, d.Depth[stratum]))))
}

// one is the chance that one of so many checkers does not confirm a wrong result.
func (d *Detection) one(checkers uint8) Rate {
	all := Always
	for range checkers {
		all = all.times(d.Agrees)
	}
	return Always - all
}

// Missed is how many wrong results go by, on average, before one is found that are found with a chance: (1-q)/q.
func Missed(found Rate) Results {
	return Results(uint64(Always-found) << 16 / uint64(found))
}

// Estimate says how many wrong results are in force that nobody has found. It is a martingale estimate, which supposes
// nothing of how many hosts lie, how often or when. Each wrong result is found at
// once with a chance q, or else is one more that is outstanding; a host that is found takes back all W that it had
// outstanding. Adding (1-q)/q - W for it keeps the estimate right on average, whatever hosts do.
type Estimate struct {
	Wrong    Results `msgpack:"w"`
	Variance Results `msgpack:"v"` // of Wrong; adds B·(1+B) with B = (1-q)/q
	Found    uint64  `msgpack:"f"` // hosts' lives that were found by a check
}

// Add counts another estimate in.
func (e *Estimate) Add(o Estimate) {
	e.Wrong, e.Variance, e.Found = e.Wrong+o.Wrong, e.Variance+o.Variance, e.Found+o.Found
}

// finds reports whether a check at a rate found a wrong result, or would have. What a checker would have said who was
// not asked is not known; the lot decides that, too.
func (d *Detection) finds(w *Wrong, rate Rate) bool {
	switch {
	case !w.Checked:
		return w.Lot < d.Of(rate, w.Stratum)
	case w.Confirmed:
		return w.Lot < rate.times(d.one(max(1, d.Depth[w.Stratum])-1))
	}
	return w.Lot < rate
}

// Life is what the wrong results of one host's life, in the order of their places, add to the estimate for those that
// count, and the stratum in which the host was found, if results that are not released are drawn at no less than some
// rates. A life that was ended although none of its results here was found adds no more than what it takes back.
func (d *Detection) Life(wrongs []Wrong, least *Rates, counts func(*Wrong) bool) (e Estimate, stratum uint8) {
	for i := range wrongs {
		w := &wrongs[i]
		rate := w.rate(least)
		if d.finds(w, rate) {
			if missed := Missed(d.Of(rate, w.Stratum)); counts(w) {
				e.Wrong += missed
				e.Variance = missed + missed.times(missed)
				e.Found = 1
			}
			return e, w.Stratum
		}
		if counts(w) {
			e.Wrong -= One
		}
	}
	if n := len(wrongs); n > 0 {
		stratum = wrongs[n-1].Stratum
	}
	return e, stratum
}

func (r Results) times(s Results) Results { return Results(int64(r) * int64(s) >> 16) }

// Confidence of the upper bound: 95 %. Were errors distributed normally, 1.65 standard deviations would do for that; as
// they are not, it takes 2. And of lives that were not found yet, or only just, as many results as go by unfound for
// two of them, or three while none was found at all.
const (
	deviations = 2 * One
	unfound    = 2
	noneFound  = 3
)

// Upper is how many wrong results may be outstanding at most, at 95 % confidence. missed is how many go by before one
// is found, in the stratum where these are the most.
func (e Estimate) Upper(missed Results) Results {
	unknown := unfound * missed
	if e.Found == 0 {
		unknown = noneFound * missed
	}
	return max(0, e.Wrong) + deviations.times(root(e.Variance)) + unknown
}

// root is the square root of a number that is not negative.
func root(r Results) Results {
	if r <= 0 {
		return 0
	}
	// √(r/2¹⁶)·2¹⁶ = √r·2⁸: the root of r with 16 further places, shifted.
	hi, lo := bits.Mul64(uint64(r), 1<<16)
	if hi == 0 {
		return Results(isqrt(lo))
	}
	return Results(isqrt(uint64(r)) << 8)
}

// isqrt is the largest number whose square is not above n.
func isqrt(n uint64) uint64 {
	if n == 0 {
		return 0
	}
	x := uint64(1) << ((bits.Len64(n) + 1) / 2)
	for {
		y := (x + n/x) / 2
		if y >= x {
			return x
		}
		x = y
	}
}

// Agreement is how often a wrong result was confirmed by who checked it first, as far as is known. It begins with a
// guess of one in five.
type Agreement struct {
	Checked   uint64 `msgpack:"c"` // wrong results that were checked
	Confirmed uint64 `msgpack:"a"` // of these
}

// mostAgreeing bounds the chance that checkers agree with a wrong result: beyond it nothing could be said of anything.
const mostAgreeing = Always / 10 * 6

// Rate is an upper estimate of how often checkers agree: (c + 5·√(c+¼)) / (n+13), at most 0.6. The margin is wide, as
// wrong results that others confirmed come to light less often than those that they did not: only when a host is found
// by another one, or a referee looks at them.
func (a Agreement) Rate() Rate {
	c := Results(a.Confirmed) * One
	r := uint64(c+5*root(c+One/4)) << 14 / (a.Checked + 13)
	return Rate(min(r, uint64(mostAgreeing)))
}

// Steering decides at which rate the results to come are drawn for a check, so that in the end no more can be wrong
// than the job's bound allows, at the least price. It looks at the last results only: each step makes what was before
// count less.
type Steering struct {
	Rates  Rates         `msgpack:"r"`
	Depth  [Strata]uint8 `msgpack:"d"` // how many check a result that was drawn
	Window Window        `msgpack:"w"`
}

// Window is what the last results came to, by the stratum of their hosts.
type Window struct {
	Number   [Strata]Results `msgpack:"n"`
	Wrong    [Strata]Results `msgpack:"w"` // as Estimate has it
	Variance [Strata]Results `msgpack:"v"`
	Found    [Strata]Results `msgpack:"f"`
}

// Rates with which a job begins, and below which none falls. New hosts are checked often for good: there, a liar is
// cheap to find, and only there is one who comes back under another name.
var (
	firstRates = Rates{Always / 2, Always / 100 * 15, Always / 10, Always / 10, Always / 10}
	leastRates = Rates{Always / 2, Always / 100 * 15, Always / 50, Always / 50, Always / 50}
)

// LeastRate is the rate below which that of a stratum never falls.
func LeastRate(stratum uint8) Rate { return leastRates[min(stratum, Strata-1)] }

// NewSteering is how a job begins.
func NewSteering() Steering {
	return Steering{Rates: firstRates, Depth: [Strata]uint8{1, 1, 1, 1, 1}}
}

// Detection is that of results drawn with the present depths.
func (s *Steering) Detection(agrees Rate) Detection { return Detection{Agrees: agrees, Depth: s.Depth} }

// Count counts a result that came.
func (w *Window) Count(stratum uint8) { w.Number[stratum] += One }

// Change notes that what a life adds to the estimate has changed.
func (w *Window) Change(stratum uint8, was, is Estimate) {
	w.Wrong[stratum] += is.Wrong - was.Wrong
	w.Variance[stratum] += is.Variance - was.Variance
	w.Found[stratum] += Results(is.Found)*One - Results(was.Found)*One
}

// Raised is a rate one step up: by a quarter, and 0.2 points, at most to 1.
func (r Rate) Raised() Rate { return min(Always, r+r/4+Always/500) }

// lowered is a rate one step down, by 7 %.
func (r Rate) lowered() Rate { return r - r/100*7 }

// Step looks at the window and moves one rate: up where a check finds the most, if too many wrong results may be
// outstanding, and not only because a window tells less than the whole job will; down where it finds the least, if
// there is room. bound is task.Check.Bound, least the number of results for which the window counts at least.
func (s *Steering) Step(bound uint32, least uint64, agrees Rate) {
	d, w := s.Detection(agrees), &s.Window
	var e Estimate
	var number, missed, found Results
	for i := range w.Number {
		number += w.Number[i]
		e.Wrong += w.Wrong[i]
		e.Variance += w.Variance[i]
		found += w.Found[i]
	}
	if found >= One/2 {
		e.Found = 1
	}
	up, down := -1, -1
	var most, fewest uint64
	for i, n := range w.Number {
		if n >= number/100 {
			missed = max(missed, Missed(d.Of(s.Rates[i], uint8(i))))
		}
		if n < One {
			continue
		}
		finds := w.finds(i, s.Rates[i])
		if s.Rates[i] < Always && (up < 0 || finds > most) {
			up, most = i, finds
		}
		if s.Rates[i] > leastRates[i] && (down < 0 || finds < fewest) {
			down, fewest = i, finds
		}
	}
	upper := e.Upper(missed)
	switch room := Tolerated(bound, max(uint64(number/One), least)); {
	case upper > room && e.Wrong > room/3*2 && up >= 0:
		s.Rates[up] = s.Rates[up].Raised()
	case upper < room/4*3 && down >= 0:
		s.Rates[down] = max(leastRates[down], s.Rates[down].lowered())
	}
	w.fade()
}

// finds says how much another check in a stratum would find: hosts found for each result and each chance to be found,
// over that chance once more. The unit does not matter.
func (w *Window) finds(i int, rate Rate) uint64 {
	chance := uint64(rate.times(rate)) * uint64(w.Number[i]/One) >> 10
	hi, lo := bits.Mul64(uint64(max(0, w.Found[i])+One*3/10), 1<<30)
	if chance <= hi {
		return ^uint64(0)
	}
	q, _ := bits.Div64(hi, lo, chance)
	return q
}

// fade makes what was counted so far count 3 % less.
func (w *Window) fade() {
	for _, all := range []*[Strata]Results{&w.Number, &w.Wrong, &w.Variance, &w.Found} {
		for i := range all {
			all[i] -= all[i] / 100 * 3
		}
	}
}

// Tolerated is how many of n results may be wrong.
func Tolerated(bound uint32, n uint64) Results {
	hi, lo := bits.Mul64(n<<16, uint64(bound))
	q, _ := bits.Div64(hi, lo, 1_000_000_000)
	return Results(q)
}
