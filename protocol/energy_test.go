package protocol_test

import (
	"math"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
)

// A core that computes a thousand million instructions in a second draws 5 watts.
func TestElectricity(t *testing.T) {
	const hour = 3600 * 1000 // credits that it earns
	took := protocol.ModelElectricity(1, 2*hour, 2*hour*400)
	took.Add(protocol.ModelElectricity(1, 2*hour, 2*hour*200))
	e := took.Energy()
	for _, k := range []struct{ got, want float64 }{{e.Total, 0.02}, {e.Each, 0.01}, {e.Grams, 3}} {
		if math.Abs(k.got-k.want) > 1e-6 || !e.Estimated {
			t.Errorf("got %+v, want 0.02 kWh, 0.01 and 3 g for each of two results", e)
		}
	}
	if e := protocol.ModelElectricity(0, 5, 5).Energy(); e != nil {
		t.Errorf("nothing was accepted, and each result took %+v", e)
	}
}

func TestEnergyText(t *testing.T) {
	for _, k := range []struct {
		each, grams float64
		want        string
	}{
		{0, 0, "0 mWh and 0 mg of CO2e"},
		{0.0000045, 0.0361, "4.5 mWh and 36 mg of CO2e"},
		{0.0000000045, 0.0000361, "0.0045 mWh and 0.036 mg of CO2e"},
		{0.00125, 1234.5, "1.2 Wh and 1.2 kg of CO2e"},
		{1.5, 9.96, "1.5 kWh and 10 g of CO2e"},
	} {
		if got := (&protocol.Energy{Each: k.each, Grams: k.grams}).String(); got != k.want {
			t.Errorf("%v kWh and %v g became %s, want %s", k.each, k.grams, got, k.want)
		}
	}
}
